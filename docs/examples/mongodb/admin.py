"""The tasks for which an operator would use mongosh, which is not part of the server's package.

admin.py initiate ADDR,ADDR,...   forms the replica set like rs.initiate(), and waits until all members are ready
admin.py role ADDR                prints "primary" if that member accepts writes, like db.hello()
admin.py position ADDR            prints when the last oplog entry that it applied was written, in milliseconds
"""

# The driver need not be installed where the types are checked.
# mypy: disable-error-code="import"

import sys
import time
from datetime import datetime, timedelta
from typing import Any

import pymongo


def admin_database(addr: str) -> Any:
    return pymongo.MongoClient(addr, directConnection=True, serverSelectionTimeoutMS=2000).admin


def initiate(addrs: list[str]) -> None:
    admin = admin_database(addrs[0])
    config = {
        "_id": "example",
        "members": [{"_id": number, "host": addr} for number, addr in enumerate(addrs)],
        # The defaults are 10 s and 2 s. These values keep the run short.
        "settings": {"electionTimeoutMillis": 4000, "heartbeatIntervalMillis": 500},
    }
    admin.command("replSetInitiate", config)
    while not is_ready(admin.command("replSetGetStatus"), len(addrs)):
        time.sleep(0.5)


def is_ready(status: dict[str, Any], size: int) -> bool:
    """Report whether the set has a primary, and all members vote. A new member votes only after its initial sync."""
    states = sorted(member["stateStr"] for member in status["members"])
    return states == ["PRIMARY"] + ["SECONDARY"] * (size - 1) and status["votingMembersCount"] == size


def position(addr: str) -> int:
    written: datetime = admin_database(addr).command("replSetGetStatus")["optimes"]["lastAppliedWallTime"]
    return (written - datetime(1970, 1, 1)) // timedelta(milliseconds=1)


def main() -> None:
    match sys.argv[1:]:
        case ["initiate", addrs]:
            initiate(addrs.split(","))
        case ["role", addr]:
            print("primary" if admin_database(addr).command("hello")["isWritablePrimary"] else "secondary")
        case ["position", addr]:
            print(position(addr))
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
