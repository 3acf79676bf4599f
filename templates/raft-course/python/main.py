"""Runs the solution of a stage, or a bug: `python3 main.py 4`, `python3 main.py figure-8`."""

import asyncio
import sys

import bugs
from node import main, on, reply
from stage1 import OneNode
from stage2 import Election
from stage3 import Replication
from stage4 import Commit
from stage5 import Reads
from stage6 import Persistence

PROGRAMS = {
    "1": OneNode,
    "2": Election,
    "3": Replication,
    "4": Commit,
    "5": Reads,
    "6": Persistence,
    "cas-creates": bugs.CasCreates,
    "double-vote": bugs.DoubleVote,
    "index-only": bugs.IndexOnly,
    "figure-8": bugs.Figure8,
    "stale-leader": bugs.StaleLeader,
    "forgotten-vote": bugs.ForgottenVote,
}

name = " ".join(sys.argv[1:])
if name not in PROGRAMS:
    sys.exit("the argument must be one of " + ", ".join(PROGRAMS))


def on_init(request):
    PROGRAMS[name]().start()
    reply(request, type="init_ok")


on("init", on_init)
asyncio.run(main())
