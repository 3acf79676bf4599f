"""A typical bug for each stage. Each is the solution of its stage with one method replaced."""

from stage1 import OneNode
from stage2 import Election
from stage3 import Replication
from stage4 import Commit
from stage5 import Reads
from stage6 import Persistence


class CasCreates(OneNode):
    """Stage 1: a cas creates a key that does not exist."""

    def execute(self, command):
        if command["type"] == "cas":
            self.values.setdefault(command["key"], command["from"])
        return super().execute(command)


class DoubleVote(Election):
    """Stage 2: a node votes for every candidate that asks."""

    def may_vote_for(self, candidate, body):
        return True


class IndexOnly(Replication):
    """Stage 3: a follower takes any entry at the right index for the leader's."""

    def has_entry(self, index, term):
        return index <= self.last_index


class Figure8(Commit):
    """Stage 4: a majority commits an entry of an earlier term (figure 8 of the Raft paper)."""

    def committable_index(self):
        return self.majority_index()


class StaleLeader(Reads):
    """Stage 5: a leader assumes that it has not been replaced."""

    async def confirm_leadership(self):
        return True


class ForgottenVote(Persistence):
    """Stage 6: the term and the log are saved, but the vote is not."""

    def save(self, record):
        super().save({**record, "voted_for": None} if "voted_for" in record else record)
