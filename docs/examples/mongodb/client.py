"""A brownout client program for a MongoDB replica set: one JSON request in, one reply out.

Each key is one document. The driver finds the primary, so the scenario sets "endpoints: client".
"""

# The driver need not be installed where the types are checked.
# mypy: disable-error-code="import"

import json
import os
import sys
from typing import Any

import pymongo
from pymongo.errors import PyMongoError, ServerSelectionTimeoutError


def execute(collection: Any, op: str, key: str, value: str) -> str | None:
    """Send one operation, and return the value that a get has read."""
    if op == "get":
        document: dict[str, str] | None = collection.find_one({"_id": key})
        return document["value"] if document else None
    if op == "put":
        collection.update_one({"_id": key}, {"$set": {"value": value}}, upsert=True)
        return None
    sys.exit(f"client.py supports get and put, not {op}")


def main() -> None:
    client: Any = pymongo.MongoClient(
        os.environ["BROWNOUT_ADDRS"].split(","),
        replicaSet="example",
        # With weaker concerns, MongoDB may lose acknowledged writes and serve stale reads.
        w="majority",
        readConcernLevel="linearizable",
        # After a retry, an error would not tell whether the first attempt took effect.
        retryWrites=False,
        retryReads=False,
    )
    collection = client.brownout.kv
    for line in sys.stdin:
        request = json.loads(line)
        # Reply before brownout's deadline, so that the history gets the driver's error. 0 would mean no timeout.
        timeout = 0.9 * max(request["timeout_ms"], 1) / 1000
        reply: dict[str, str | None]
        try:
            with pymongo.timeout(timeout):
                result = execute(collection, request["op"], request["key"], request.get("value", ""))
            reply = {"outcome": "ok", "result": result}
        except ServerSelectionTimeoutError as error:  # the driver found no primary, so it sent nothing
            reply = {"outcome": "fail", "error": str(error)}
        except PyMongoError as error:  # a write that missed its write concern may still be replicated
            reply = {"outcome": "unknown", "error": str(error)}
        print(json.dumps(reply), flush=True)


if __name__ == "__main__":
    main()
