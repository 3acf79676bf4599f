// A node for `dsys test`. It reads one message from each line of stdin, and writes one to each line
// of stdout. Log with eprintln!, because stdout is only for messages.
//
// Handlers, timers and callbacks all run on one thread, so they need no locks and must not block.
// Your state goes into Node, and your code into handle, at the end.

#![allow(dead_code)]

mod json;
use json::{object, Json};
use std::collections::{BTreeMap, HashMap};
use std::sync::mpsc::{channel, RecvTimeoutError};
use std::time::{Duration, Instant, UNIX_EPOCH};

type Fields<'a> = Vec<(&'a str, Json)>;

#[derive(Default)]
struct Node {
    id: Json,
    peers: Vec<Json>,

    last_msg_id: i64,
    pending: HashMap<i64, Box<dyn FnOnce(&mut Node, Option<&Json>)>>,
    timers: BTreeMap<Instant, Vec<Box<dyn FnOnce(&mut Node)>>>,
    published: String,
}

impl Node {
    /// Sends a message, which may get lost. Returns its msg_id.
    fn send(&mut self, dest: Json, mut body: Fields) -> i64 {
        self.last_msg_id += 1;
        body.push(("msg_id", self.last_msg_id.into()));
        println!("{}", object(vec![("src", self.id.clone()), ("dest", dest), ("body", object(body))]));
        self.last_msg_id
    }

    fn reply(&mut self, request: &Json, mut body: Fields) {
        body.push(("in_reply_to", request["body"]["msg_id"].clone()));
        self.send(request["src"].clone(), body);
    }

    /// Sends a request. The callback gets the body of the response, or None after the timeout.
    fn rpc(
        &mut self,
        dest: Json,
        body: Fields,
        timeout_ms: u64,
        callback: impl FnOnce(&mut Node, Option<&Json>) + 'static,
    ) {
        let msg_id = self.send(dest, body);
        self.pending.insert(msg_id, Box::new(callback));
        self.after(timeout_ms, move |node| node.finish(msg_id, None));
    }

    /// Calls a function once.
    fn after(&mut self, ms: u64, task: impl FnOnce(&mut Node) + 'static) {
        let due = Instant::now() + Duration::from_millis(ms);
        self.timers.entry(due).or_default().push(Box::new(task));
    }

    /// Calls a function again and again.
    fn every(&mut self, ms: u64, task: fn(&mut Node)) {
        self.after(ms, move |node| {
            node.every(ms, task);
            task(node);
        });
    }

    /// Shows a few small values in `dsys ui`, such as the role and the term.
    fn publish(&mut self, state: Fields) {
        let line = format!("dsys.state {}\n", object(state));
        if line != self.published {
            eprint!("{line}");
        }
        self.published = line;
    }

    fn finish(&mut self, msg_id: i64, response: Option<&Json>) {
        if let Some(callback) = self.pending.remove(&msg_id) {
            callback(self, response);
        }
    }

    /// Returns the time until the next timer is due.
    fn run_timers(&mut self) -> Duration {
        while let Some(&due) = self.timers.keys().next() {
            if let Some(wait) = due.checked_duration_since(Instant::now()) {
                return wait;
            }
            self.timers.remove(&due).into_iter().flatten().for_each(|task| task(self));
        }
        Duration::from_secs(60)
    }
}

fn main() {
    let (sender, lines) = channel();
    std::thread::spawn(move || std::io::stdin().lines().try_for_each(|line| sender.send(line)));
    // A random start keeps a restarted node from accepting responses to its earlier requests.
    let last_msg_id = UNIX_EPOCH.elapsed().unwrap_or_default().subsec_nanos().into();
    let mut node = Node { last_msg_id, ..Node::default() };
    loop {
        let message = match lines.recv_timeout(node.run_timers()) {
            Ok(line) => json::parse(&line.expect("stdin is readable")),
            Err(RecvTimeoutError::Timeout) => continue,
            Err(RecvTimeoutError::Disconnected) => return,
        };
        match message["body"]["in_reply_to"] {
            Json::Number(id) if node.pending.contains_key(&id) => node.finish(id, Some(&message["body"])),
            _ => handle(&mut node, &message),
        }
    }
}

fn handle(node: &mut Node, request: &Json) {
    let body = &request["body"];
    match body["type"].text() {
        "init" => {
            node.id = body["node_id"].clone();
            if let Json::List(ids) = &body["node_ids"] {
                node.peers = ids.iter().filter(|id| **id != node.id).cloned().collect();
            }
            // Start your timers here.
            node.reply(request, vec![("type", "init_ok".into())]);
        }
        "echo" => node.reply(request, vec![("type", "echo_ok".into()), ("echo", body["echo"].clone())]),
        // Next, the workload unique-ids: answer "generate" with "generate_ok" and an "id" that is
        // never given out twice. Then broadcast, where nodes talk to each other with send or rpc.
        _ if body["in_reply_to"] != Json::Null => {}
        _ => node.reply(request, vec![("type", "error".into()), ("code", 10.into())]),
    }
}
