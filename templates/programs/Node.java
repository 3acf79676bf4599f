// A node for `dsys test`. It reads one message from each line of stdin, and writes one to each line
// of stdout. Log to System.err, because stdout is only for messages.
//
// Handlers, timers and callbacks all run on one thread, so they need no locks and must not block.
// Your code goes into handle, at the end.

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Scanner;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

public class Node {
    private Object id = "";
    private final List<Object> peers = new ArrayList<>();

    private final ScheduledExecutorService loop = Executors.newSingleThreadScheduledExecutor();
    private final Map<Object, Consumer<Map<?, ?>>> pending = new HashMap<>();
    // A random start keeps a restarted node from accepting responses to its earlier requests.
    private long lastMsgId = new Random().nextInt(1_000_000_000);
    private String published = "";

    public static void main(String[] args) {
        Node node = new Node();
        Scanner input = new Scanner(System.in);
        while (input.hasNextLine()) {
            String line = input.nextLine();
            node.after(0, () -> node.receive((Map<?, ?>) Json.parse(line)));
        }
        node.after(0, () -> System.exit(0));
    }

    /** Sends a message, which may get lost. Returns its msg_id. Any thread may call it. */
    synchronized long send(Object dest, Map<String, Object> fields) {
        Map<String, Object> body = new HashMap<>(fields);
        body.put("msg_id", ++lastMsgId);
        System.out.println(Json.format(Map.of("src", id, "dest", dest, "body", body)));
        return lastMsgId;
    }

    void reply(Map<?, ?> request, Map<String, Object> fields) {
        Map<String, Object> body = new HashMap<>(fields);
        body.put("in_reply_to", ((Map<?, ?>) request.get("body")).get("msg_id"));
        send(request.get("src"), body);
    }

    /** Sends a request. The callback gets the body of the response, or null after the timeout. */
    void rpc(Object dest, Map<String, Object> fields, long timeoutMs, Consumer<Map<?, ?>> callback) {
        long msgId = send(dest, fields);
        pending.put(msgId, callback);
        after(timeoutMs, () -> finish(msgId, null));
    }

    /** Runs a task once, unless it is canceled. An exception ends the node. */
    Future<?> after(long ms, Runnable task) {
        return loop.schedule(() -> {
            try {
                task.run();
            } catch (Throwable error) {
                error.printStackTrace();
                System.exit(1);
            }
        }, ms, TimeUnit.MILLISECONDS);
    }

    /** Runs a task again and again. */
    void every(long ms, Runnable task) {
        after(ms, () -> {
            every(ms, task);
            task.run();
        });
    }

    /** Shows a few small values in `dsys ui`, such as Map.of("role", "leader", "term", 3). */
    void publish(Map<String, Object> state) {
        String line = "dsys.state " + Json.format(state);
        if (!line.equals(published)) System.err.println(line);
        published = line;
    }

    private void receive(Map<?, ?> message) {
        Map<?, ?> body = (Map<?, ?>) message.get("body");
        if (pending.containsKey(body.get("in_reply_to"))) finish(body.get("in_reply_to"), body);
        else handle(message, body);
    }

    private void finish(Object msgId, Map<?, ?> response) {
        if (pending.containsKey(msgId)) pending.remove(msgId).accept(response);
    }

    void handle(Map<?, ?> request, Map<?, ?> body) {
        switch ((String) body.get("type")) {
            case "init":
                id = body.get("node_id");
                peers.addAll((List<?>) body.get("node_ids"));
                peers.remove(id);
                // Start your timers here.
                reply(request, Map.of("type", "init_ok"));
                break;
            case "echo":
                reply(request, Map.of("type", "echo_ok", "echo", body.get("echo")));
                break;
            // Next, the workload unique-ids: answer "generate" with "generate_ok" and an "id" that is
            // never given out twice. Then broadcast, where nodes talk to each other with send or rpc.
            default:
                if (!body.containsKey("in_reply_to")) reply(request, Map.of("type", "error", "code", 10));
        }
    }
}
