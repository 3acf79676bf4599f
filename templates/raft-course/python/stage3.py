"""Stage 3, replication: the leader appends each request to a log and copies the log to the
followers. An entry is committed when every node has it."""

from node import node, publish, reply
from stage2 import Election

BATCH_SIZE = 100


class Replication(Election):
    def __init__(self):
        super().__init__()
        # Entry 0 is a placeholder, so that every real entry has one before it.
        self.log = [{"term": 0}]
        self.commit_index = 0
        # On a leader, for each peer: the next entry to send, and the last one it is known to have.
        self.next_index = {}
        self.match_index = {}
        # Requests without a response yet, by the index and the term of their entry.
        self.waiting = {}

    @property
    def last_index(self):
        return len(self.log) - 1

    def state(self):
        terms = [str(entry["term"]) for entry in self.log[max(1, len(self.log) - 8) :]]
        log = ("… " if self.last_index > len(terms) else "") + " ".join(terms)
        progress = {"commit": self.commit_index, "last": self.last_index, "log": log}
        return {**super().state(), **progress, "data": self.values}

    def write_log(self, index, entries):
        """Replaces the log from this index on."""
        self.log[index:] = entries
        publish(**self.state())

    # The leader.

    def become_leader(self):
        self.next_index = {peer: self.last_index + 1 for peer in node.peers}
        self.match_index = {peer: 0 for peer in node.peers}
        super().become_leader()

    def on_request(self, request):
        if self.role != "leader":
            return self.refuse(request)
        self.waiting[self.last_index + 1, self.term] = request
        self.propose(request["body"])

    def propose(self, command):
        self.write_log(self.last_index + 1, [{"term": self.term, "command": command}])
        self.broadcast()
        self.commit_up_to(self.committable_index())

    async def send_append_entries(self, peer):
        """Returns True if the peer has accepted this node as the leader."""
        if self.role != "leader":
            return False
        prev_index = self.next_index[peer] - 1
        entries = self.log[prev_index + 1 : prev_index + 1 + BATCH_SIZE]
        response = await self.call(
            peer,
            self.term,
            type="append_entries",
            prev_index=prev_index,
            prev_term=self.log[prev_index]["term"],
            entries=entries,
            commit_index=self.commit_index,
        )
        if response is None:
            return False
        if response["ok"]:
            # Responses can arrive out of order, so match_index never goes back.
            self.match_index[peer] = max(self.match_index[peer], prev_index + len(entries))
            self.next_index[peer] = self.match_index[peer] + 1
            self.commit_up_to(self.committable_index())
        else:
            self.next_index[peer] = min(prev_index, response["commit_index"] + 1)
        return True

    def committable_index(self):
        return min([self.last_index, *self.match_index.values()])

    # Followers.

    def on_append_entries(self, body, leader):
        super().on_append_entries(body, leader)
        prev_index, entries = body["prev_index"], body["entries"]
        if not self.has_entry(prev_index, body["prev_term"]):
            return {"ok": False, "commit_index": self.commit_index}
        # A late message may repeat entries. It must not remove the ones that came after them.
        for offset, entry in enumerate(entries):
            if not self.has_entry(prev_index + 1 + offset, entry["term"]):
                self.write_log(prev_index + 1 + offset, entries[offset:])
                break
        self.commit_up_to(min(body["commit_index"], prev_index + len(entries)))
        return {"ok": True}

    def has_entry(self, index, term):
        return index <= self.last_index and self.log[index]["term"] == term

    # All nodes.

    def commit_up_to(self, index):
        while self.commit_index < index:
            self.commit_index += 1
            entry = self.log[self.commit_index]
            response = entry["command"] and self.execute(entry["command"])
            request = self.waiting.pop((self.commit_index, entry["term"]), None)
            if request:
                reply(request, **response)
        publish(**self.state())
