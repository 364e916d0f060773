"""A client program for the workload watch. See docs/guides/workloads.md."""
import json
import socket
import sys
from typing import Any

Message = dict[str, Any]


class Connection:
    def __init__(self, req: Message, message: Message) -> None:
        host, port = req["addr"].rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), req["timeout_ms"] / 1000)
        self.socket.sendall(json.dumps(message).encode() + b"\n")
        self.buffer = b""

    def receive(self) -> Any:
        while b"\n" not in self.buffer:
            more = self.socket.recv(65536)
            if not more:
                raise ConnectionError("the store closed the connection")
            self.buffer += more
        line, self.buffer = self.buffer.split(b"\n", 1)
        return json.loads(line)


watch: Connection | None = None  # a process has at most one watch


def poll(wait_ms: int) -> Message:
    if watch is None:
        return {"closed": "no watch"}
    watch.socket.settimeout(wait_ms / 1000)
    try:
        return {"events": [watch.receive()]}
    except socket.timeout:
        return {}
    except OSError as e:
        return {"closed": str(e)}


def do(req: Message) -> Message:
    global watch
    if req["op"] == "watch":
        watch = Connection(req, {"op": "watch", "from": req["data"]["from"]})
        return {}
    if req["op"] == "poll":
        return {"data": poll(req["data"]["wait_ms"])}
    reply = Connection(req, req).receive()  # get, put, delete or revision
    data = {"revision": reply["revision"], "absent": reply.get("absent", False)}
    if req["op"] == "get" and reply["entry"]:
        return {"result": reply["entry"]["value"], "data": {**data, "mod_revision": reply["entry"]["revision"]}}
    return {"data": data}


for line in sys.stdin:
    try:
        reply = {"outcome": "ok", **do(json.loads(line))}
    except ConnectionRefusedError as e:
        reply = {"outcome": "fail", "error": str(e)}
    except OSError as e:
        reply = {"outcome": "unknown", "error": str(e)}
    print(json.dumps(reply), flush=True)
