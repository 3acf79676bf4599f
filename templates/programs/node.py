"""A node for `dsys test`. It reads one message from each line of stdin, and writes one to each line
of stdout. Log with print(..., file=sys.stderr), because stdout is only for messages.

Handlers and timers are plain or async functions. They run one at a time, and others can only run
at an `await`, so they need no locks. Your code goes at the end of this file."""

import asyncio
import itertools
import json
import os
import random
import sys
import threading
import traceback
import types

node = types.SimpleNamespace(id="", peers=[])

_handlers = {}
_pending = {}
_tasks = set()
_output_lock = threading.Lock()
# A random start keeps a restarted node from accepting responses to its earlier requests.
_msg_ids = itertools.count(random.randrange(10**9))
_published = None


def on(kind, handler):
    """Calls handler(request) for every message of this type, unless an rpc waits for it."""
    _handlers[kind] = handler


def send(dest, **body):
    """Sends a message, which may get lost. Returns its msg_id. Any thread may call it."""
    with _output_lock:
        body["msg_id"] = next(_msg_ids)
        sys.stdout.write(json.dumps({"src": node.id, "dest": dest, "body": body}) + "\n")
        sys.stdout.flush()
    return body["msg_id"]


def reply(request, **body):
    send(request["src"], in_reply_to=request["body"]["msg_id"], **body)


async def rpc(dest, timeout=0.5, **body):
    """Sends a request. Returns the body of the response, or None after `timeout` seconds."""
    msg_id = send(dest, **body)
    response = _pending[msg_id] = asyncio.get_running_loop().create_future()
    await asyncio.wait([response], timeout=timeout)
    _pending.pop(msg_id, None)
    return response.result() if response.done() else None


def spawn(function, *args):
    """Calls a function. An async function runs in the background. An exception ends the node."""
    result = function(*args)
    if asyncio.iscoroutine(result):
        task = asyncio.create_task(result)
        _tasks.add(task)
        task.add_done_callback(_tasks.remove)
        task.add_done_callback(asyncio.Task.result)


def after(seconds, function, *args):
    """Calls a function once. Returns a timer that has the method cancel()."""
    return asyncio.get_running_loop().call_later(seconds, spawn, function, *args)


def every(seconds, function, *args):
    """Calls a function again and again."""
    after(seconds, every, seconds, function, *args)
    after(seconds, function, *args)


def publish(**state):
    """Shows a few small values in `dsys ui`, such as role="leader", term=3."""
    global _published
    line = "dsys.state " + json.dumps(state, separators=(",", ":")) + "\n"
    if line != _published:
        sys.stderr.write(line)
        sys.stderr.flush()
    _published = line


def _receive(message):
    body = message["body"]
    if body["type"] == "init":
        node.id = body["node_id"]
        node.peers = [each for each in body["node_ids"] if each != node.id]
    if body.get("in_reply_to") in _pending:
        _pending.pop(body["in_reply_to"]).set_result(body)
    elif body["type"] in _handlers:
        spawn(_handlers[body["type"]], message)
    elif "in_reply_to" not in body:
        reply(message, type="error", code=10, text=body["type"] + " is not supported")


def _crash(loop, context):
    error = context.get("exception") or RuntimeError(context["message"])
    traceback.print_exception(type(error), error, error.__traceback__)
    os._exit(1)


async def main():
    loop = asyncio.get_running_loop()
    loop.set_exception_handler(_crash)

    def read_messages():
        for line in sys.stdin:
            loop.call_soon_threadsafe(_receive, json.loads(line))

    await loop.run_in_executor(None, read_messages)
    loop.set_exception_handler(lambda loop, context: None)


def on_init(request):
    # node.id and node.peers are set. Start your timers here.
    reply(request, type="init_ok")


def on_echo(request):
    reply(request, type="echo_ok", echo=request["body"]["echo"])


on("init", on_init)
on("echo", on_echo)

# Next, the workload unique-ids: answer "generate" with type="generate_ok" and an id that is never
# given out twice. Then broadcast, where nodes talk to each other with send or rpc.

if __name__ == "__main__":
    asyncio.run(main())
