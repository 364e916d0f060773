"""A client program for the workloads lease, stream and queue, for one Redis server. It needs no package."""

import json
import os
import socket
import sys
from typing import Any, BinaryIO

ACQUIRE = """if not redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then return 0 end
return redis.call('INCR', KEYS[1] .. ':token')"""
IF_HOLDER = "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end "
RENEW = IF_HOLDER + "return redis.call('PEXPIRE', KEYS[1], ARGV[2])"
RELEASE = IF_HOLDER + "return redis.call('DEL', KEYS[1])"
CREATE_GROUP = "redis.pcall('XGROUP', 'CREATE', KEYS[1], 'workers', 0, 'MKSTREAM')"  # unless it exists


def read(stream: BinaryIO) -> Any:
    line = stream.readline().decode()
    if not line.endswith("\r\n"):
        raise OSError("the connection was closed")
    kind, rest = line[0], line[1:-2]
    if kind == "-":
        raise OSError(rest)
    if kind == "+":
        return rest
    size = int(rest)
    if kind == ":":
        return size
    if size < 0:
        return None
    if kind == "*":
        return [read(stream) for _ in range(size)]
    bulk = stream.read(size + 2)
    if len(bulk) < size + 2:
        raise OSError("the connection was closed")
    return bulk[:-2].decode()


# Entries for each millisecond of an id. While its clock is behind the newest id, Redis stays in that millisecond.
PER_MS = 1_000_000


def offset(entry_id: str) -> int:
    ms, sequence = entry_id.split("-")
    return int(ms) * PER_MS + int(sequence)


def serve(conn: socket.socket, op: str, key: str, value: str | None, data: Any) -> dict[str, Any] | None:
    """Sends one operation, once, and returns the data of its reply."""

    def call(*args: object) -> Any:
        words = [str(a).encode() for a in args]
        conn.sendall(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words))
        return read(conn.makefile("rb"))

    if op == "publish":
        return {"offset": offset(call("XADD", key, "*", "value", value))}
    if op == "consume":
        entries = call("XRANGE", key, "%d-%d" % divmod(data["from"], PER_MS), "+", "COUNT", data["max"])
        return {"messages": [{"offset": offset(e[0]), "value": e[1][1]} for e in entries]}
    if op == "enqueue":
        call("XADD", key, "*", "value", value)
    if op == "dequeue":
        call("EVAL", CREATE_GROUP, 1, key)
        entries = call("XAUTOCLAIM", key, "workers", os.getpid(), data["ack_timeout_ms"], 0, "COUNT", data["max"])[1]
        if not entries:
            new = call("XREADGROUP", "GROUP", "workers", os.getpid(), "COUNT", data["max"], "STREAMS", key, ">")
            entries = new[0][1] if new else []
        unacknowledged = call("XPENDING", key, "workers")[0]
        return {"messages": [{"id": e[0], "value": e[1][1]} for e in entries], "empty": unacknowledged == 0}
    if op == "ack":  # a nack needs no command: the ack timeout returns its messages
        call("XACK", key, "workers", *data["ids"])
    if op == "acquire":
        token = call("EVAL", ACQUIRE, 1, key, data["holder"], data["ttl_ms"])
        return {"acquired": token > 0, "token": token}
    if op == "renew":
        return {"held": call("EVAL", RENEW, 1, key, data["holder"], data["ttl_ms"]) == 1}
    if op == "release":
        call("EVAL", RELEASE, 1, key, data["holder"])
    if op == "inspect":
        return {"holder": call("GET", key)}
    return None  # also for the get that greets a new client program


for line in sys.stdin:
    request = json.loads(line)
    host, port = request["addr"].rsplit(":", 1)
    outcome = "fail"  # until something may have been sent
    try:
        with socket.create_connection((host, int(port)), request["timeout_ms"] / 1000) as conn:
            outcome = "unknown"
            data = serve(conn, request["op"], request["key"], request.get("value"), request.get("data"))
            reply = {"outcome": "ok", "data": data}
    except OSError as error:
        reply = {"outcome": outcome, "error": str(error)}
    print(json.dumps(reply), flush=True)
