"""A store with revisions and watches, in memory: one JSON request a line, and one reply or a stream of events."""
import json
import os
import socketserver
import sys
import threading
from typing import Any

Message = dict[str, Any]

log: list[Message] = []  # the event of revision n is log[n - 1]
values: dict[str, Message] = {}  # the latest put of each key
changed = threading.Condition()
skip = int(os.environ.get("SKIP", 0))  # a planted bug: watches omit this revision


def apply(req: Message) -> Message:
    key = req.get("key", "")
    if req["op"] == "delete" and key not in values:
        return {"revision": len(log), "absent": True}
    if req["op"] == "put":
        values[key] = {"key": key, "value": req["value"], "revision": len(log) + 1}
        log.append(values[key])
    elif req["op"] == "delete":
        del values[key]
        log.append({"key": key, "revision": len(log) + 1, "deleted": True})
    changed.notify_all()
    return {"revision": len(log), "entry": values.get(key)}


class Handler(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True

    def send(self, message: Message) -> None:
        self.wfile.write(json.dumps(message).encode() + b"\n")

    def handle(self) -> None:
        for line in self.rfile:
            req = json.loads(line)
            if req["op"] == "watch":
                return self.watch(req["from"])
            with changed:
                reply = apply(req)
            self.send(reply)

    def watch(self, revision: int) -> None:
        while True:
            with changed:
                changed.wait_for(lambda: len(log) >= revision)
            try:
                if revision != skip:
                    self.send(log[revision - 1])
            except OSError:
                return
            revision += 1


socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("", int(sys.argv[1])), Handler).serve_forever()
