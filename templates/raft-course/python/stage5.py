"""Stage 5, reads: every node serves reads from its own state, without a log entry. It first asks
the leader how far the log is committed, and waits until it has got that far itself."""

from node import on, reply, rpc
from stage4 import Commit


class Reads(Commit):
    def __init__(self):
        super().__init__()
        # Reads that wait for the commit index to reach their index.
        self.reads = []

    def start(self):
        super().start()
        on("read", self.on_read)
        on("read_index", self.on_read_index)

    def become_leader(self):
        """A new leader only knows what is committed once it has committed an entry itself."""
        super().become_leader()
        self.propose(None)

    async def on_read(self, request):
        index = await (self.read_index() if self.role == "leader" else self.ask_for_read_index())
        if index is None:
            return self.refuse(request)
        self.reads.append((index, request))
        self.serve_reads()

    async def ask_for_read_index(self):
        response = self.leader and await rpc(self.leader, type="read_index")
        return response["index"] if response else None

    async def on_read_index(self, request):
        reply(request, type="read_index_ok", index=await self.read_index())

    async def read_index(self):
        """An index that includes every write that has been acknowledged, or None if not known."""
        index = self.commit_index
        if self.role != "leader" or self.log[index]["term"] != self.term:
            return None
        return index if await self.confirm_leadership() else None

    async def confirm_leadership(self):
        term = self.term
        return await self.ask_majority(self.send_append_entries) and self.term == term

    def commit_up_to(self, index):
        super().commit_up_to(index)
        self.serve_reads()

    def serve_reads(self):
        for index, request in self.reads:
            if index <= self.commit_index:
                reply(request, **self.execute(request["body"]))
        self.reads = [(index, read) for index, read in self.reads if index > self.commit_index]
