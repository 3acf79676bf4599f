"""Stage 6, persistence: every change to the term, the vote or the log is on disk before another
node or a client hears of it."""

import json
import os

from stage5 import Reads


class Persistence(Reads):
    def start(self):
        directory = os.environ["DSYS_DIR"]
        self.file = open(os.path.join(directory, "raft.jsonl"), "a+b")
        # A new file only survives a power cut if its directory is synced too.
        os.fsync(os.open(directory, os.O_RDONLY))
        self.recover()
        super().start()

    def recover(self):
        self.file.seek(0)
        data = self.file.read()
        # A power cut can tear the last line: it may lack its end, or have zeros in the middle. Nobody has
        # heard of that change, because it was not synced.
        length = data.partition(b"\0")[0].rfind(b"\n") + 1
        self.file.truncate(length)
        os.fsync(self.file.fileno())
        for record in map(json.loads, data[:length].splitlines()):
            if "entries" in record:
                self.log[record["index"] :] = record["entries"]
            else:
                super().set_term(record["term"], record["voted_for"])

    def save(self, record):
        self.file.write(json.dumps(record).encode() + b"\n")
        self.file.flush()
        os.fsync(self.file.fileno())

    def set_term(self, term, voted_for):
        self.save({"term": term, "voted_for": voted_for})
        super().set_term(term, voted_for)

    def write_log(self, index, entries):
        self.save({"index": index, "entries": entries})
        super().write_log(index, entries)
