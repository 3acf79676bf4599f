"""Stage 4, commit: a majority is enough. Two rules make sure that every later leader has the
committed entries."""

from stage3 import Replication


class Commit(Replication):
    def vote_request(self):
        last_term = self.log[-1]["term"]
        return {**super().vote_request(), "last_term": last_term, "last_index": self.last_index}

    def may_vote_for(self, candidate, body):
        """Rule 1: no vote for a candidate whose log is behind."""
        own = (self.log[-1]["term"], self.last_index)
        is_behind = (body["last_term"], body["last_index"]) < own
        return not is_behind and super().may_vote_for(candidate, body)

    def committable_index(self):
        """Rule 2: a majority only commits an entry of the current term, and with it all before."""
        index = self.majority_index()
        return index if self.log[index]["term"] == self.term else self.commit_index

    def majority_index(self):
        """The last entry that a majority has."""
        descending = sorted([self.last_index, *self.match_index.values()], reverse=True)
        return descending[len(descending) // 2]
