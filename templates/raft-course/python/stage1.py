"""Stage 1, one node: a key-value store in memory."""

from node import on, reply


class OneNode:
    def __init__(self):
        self.values = {}

    def start(self):
        for kind in ["read", "write", "cas"]:
            on(kind, self.on_request)

    def on_request(self, request):
        reply(request, **self.execute(request["body"]))

    def execute(self, command):
        """The state machine. The response depends only on this command and the earlier ones."""
        kind, key = command["type"], command["key"]
        if kind == "write":
            self.values[key] = command["value"]
            return {"type": "write_ok"}
        if key not in self.values:
            return {"type": "error", "code": 20, "text": "no such key"}
        if kind == "read":
            return {"type": "read_ok", "value": self.values[key]}
        if self.values[key] != command["from"]:
            return {"type": "error", "code": 22, "text": "another value"}
        self.values[key] = command["to"]
        return {"type": "cas_ok"}
