// A node for `dsys test`. It reads one message from each line of stdin, and writes one to each line
// of stdout. Log with the package log, because stdout is only for messages.
//
// Handlers and timers run one at a time, holding the mutex mu. Others can only run during an rpc.
// To start a goroutine that follows this rule, use spawn. Your code goes into handle, at the end.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// Body is a JSON object. The numbers in a received one have the type float64.
type Body = map[string]any

type Message struct {
	Src  string `json:"src"`
	Dest string `json:"dest"`
	Body Body   `json:"body"`
}

var (
	nodeID string
	peers  []string

	mu        sync.Mutex
	pending   = map[int64]chan Body{}
	lastMsgID int64
	published string
)

// send sends a message, which may get lost, and returns its msg_id. Any goroutine may call it.
func send(dest string, fields Body) int64 {
	msgID := atomic.AddInt64(&lastMsgID, 1)
	body := Body{}
	for name, value := range fields {
		body[name] = value
	}
	body["msg_id"] = msgID
	// The encoder writes the line in one call, and calls on the same file do not interleave.
	if err := json.NewEncoder(os.Stdout).Encode(Message{nodeID, dest, body}); err != nil {
		log.Fatal(err)
	}
	return msgID
}

func reply(request Message, body Body) {
	body["in_reply_to"] = request.Body["msg_id"]
	send(request.Src, body)
}

// rpc sends a request, and returns the body of the response, or nil after the timeout.
// The caller must hold mu, which is released during the wait.
func rpc(dest string, body Body, timeout time.Duration) (response Body) {
	msgID, responses := send(dest, body), make(chan Body, 1)
	pending[msgID] = responses
	mu.Unlock()
	select {
	case response = <-responses:
	case <-time.After(timeout):
	}
	mu.Lock()
	delete(pending, msgID)
	return response
}

// spawn calls f in the background.
func spawn(f func()) {
	after(0, f)
}

// after calls f once.
func after(delay time.Duration, f func()) {
	time.AfterFunc(delay, func() {
		mu.Lock()
		defer mu.Unlock()
		f()
	})
}

// every calls f again and again.
func every(interval time.Duration, f func()) {
	after(interval, func() {
		every(interval, f)
		f()
	})
}

// publish shows a few small values in `dsys ui`, such as Body{"role": "leader", "term": 3}.
func publish(state Body) {
	text, err := json.Marshal(state)
	if err != nil {
		log.Fatal(err)
	}
	if string(text) != published {
		published = string(text)
		fmt.Fprintln(os.Stderr, "dsys.state", published)
	}
}

func receive(message Message) {
	defer mu.Unlock()
	msgID, _ := message.Body["in_reply_to"].(float64)
	if responses, isAwaited := pending[int64(msgID)]; isAwaited {
		delete(pending, int64(msgID))
		responses <- message.Body
	} else {
		handle(message)
	}
}

func main() {
	// A random start keeps a restarted node from accepting responses to its earlier requests.
	lastMsgID = int64(time.Now().Nanosecond())
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var message Message
		if err := input.Decode(&message); err != nil {
			log.Fatal(err)
		}
		// Locking here starts the handlers in the order of their messages.
		mu.Lock()
		go receive(message)
	}
	mu.Lock()
}

func handle(request Message) {
	switch body := request.Body; body["type"] {
	case "init":
		nodeID = body["node_id"].(string)
		for _, id := range body["node_ids"].([]any) {
			if id != nodeID {
				peers = append(peers, id.(string))
			}
		}
		// Start your timers here.
		reply(request, Body{"type": "init_ok"})
	case "echo":
		reply(request, Body{"type": "echo_ok", "echo": body["echo"]})
	// Next, the workload unique-ids: answer "generate" with "generate_ok" and an "id" that is never
	// given out twice. Then broadcast, where nodes talk to each other with send or rpc.
	default:
		if body["in_reply_to"] == nil {
			reply(request, Body{"type": "error", "code": 10, "text": "not supported"})
		}
	}
}
