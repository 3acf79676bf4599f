"""Stage 2, election: each term has at most one leader, and only a leader serves clients."""

import asyncio
import random

from node import after, every, node, on, publish, reply, rpc, spawn
from stage1 import OneNode

HEARTBEAT_SECONDS = 0.05
ELECTION_SECONDS = 0.2


class Election(OneNode):
    def __init__(self):
        super().__init__()
        self.role = "follower"
        self.term = 0
        self.voted_for = None
        self.leader = None
        self.election_timer = None
        self.ids_in_term = 0

    def start(self):
        super().start()
        on("generate", self.on_generate)
        self.on_peer("request_vote", self.on_request_vote)
        self.on_peer("append_entries", self.on_append_entries)
        every(HEARTBEAT_SECONDS, self.broadcast)
        self.reset_election_timer()
        publish(**self.state())

    def state(self):
        return {"role": self.role, "term": self.term}

    # Clients.

    def on_request(self, request):
        if self.role != "leader":
            return self.refuse(request)
        super().on_request(request)

    def on_generate(self, request):
        """Two leaders of the same term would give out the same ids."""
        if self.role != "leader":
            return self.refuse(request)
        self.ids_in_term += 1
        reply(request, type="generate_ok", id=f"term {self.term} #{self.ids_in_term}")

    def refuse(self, request):
        reply(request, type="error", code=11, text="not the leader")

    # Terms. Every message between nodes passes through on_peer or call.

    def set_term(self, term, voted_for):
        self.term = term
        self.voted_for = voted_for

    def observe_term(self, term):
        if term <= self.term:
            return
        if self.role == "leader":
            self.reset_election_timer()
        self.set_term(term, None)
        self.become("follower", None)

    def on_peer(self, kind, handler):
        """The handler only gets requests of the current term, and returns the response's fields."""

        def respond(request):
            body = request["body"]
            self.observe_term(body["term"])
            fields = handler(body, request["src"]) if body["term"] == self.term else {"ok": False}
            reply(request, type=kind + "_ok", term=self.term, **fields)

        on(kind, respond)

    async def call(self, peer, term, **body):
        """Returns None if there is no response, or if the term has ended in the meantime."""
        response = await rpc(peer, term=term, **body)
        if response:
            self.observe_term(response["term"])
        return response if self.term == term else None

    async def ask_majority(self, ask):
        """Returns True as soon as a majority agrees, including this node."""
        missing = (len(node.peers) + 1) // 2
        for answer in asyncio.as_completed([ask(peer) for peer in node.peers]):
            missing -= bool(await answer)
            if missing == 0:
                break
        return missing == 0

    # Elections.

    def become(self, role, leader):
        self.role = role
        self.leader = leader
        publish(**self.state())

    def reset_election_timer(self):
        if self.election_timer:
            self.election_timer.cancel()
        self.election_timer = after(ELECTION_SECONDS * random.uniform(1, 2), self.campaign)

    async def campaign(self):
        term = self.term + 1
        self.set_term(term, node.id)
        self.become("candidate", None)
        self.reset_election_timer()
        request = self.vote_request()

        async def ask_for_vote(peer):
            response = await self.call(peer, term, **request)
            return response and response["ok"]

        if await self.ask_majority(ask_for_vote) and self.term == term:
            self.become_leader()

    def vote_request(self):
        return {"type": "request_vote"}

    def on_request_vote(self, body, candidate):
        if not self.may_vote_for(candidate, body):
            return {"ok": False}
        self.set_term(self.term, candidate)
        self.reset_election_timer()
        return {"ok": True}

    def may_vote_for(self, candidate, body):
        return self.voted_for in (None, candidate)

    def become_leader(self):
        self.election_timer.cancel()
        self.ids_in_term = 0
        self.become("leader", node.id)
        self.broadcast()

    # Heartbeats.

    def broadcast(self):
        for peer in node.peers:
            spawn(self.send_append_entries, peer)

    async def send_append_entries(self, peer):
        # The role is checked here because a spawned function only starts a little later.
        if self.role == "leader":
            await self.call(peer, self.term, type="append_entries")

    def on_append_entries(self, body, leader):
        self.become("follower", leader)
        self.reset_election_timer()
        return {"ok": True}
