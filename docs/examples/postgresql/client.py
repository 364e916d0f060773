"""A brownout client program for the table kv (k, v).

It speaks PostgreSQL's simple query protocol with trust authentication, so it needs no driver.
"""

import json
import socket
import struct
import sys


class ServerError(Exception):
    """An ErrorResponse. The connection stays usable."""

    def __init__(self, body: bytes) -> None:
        fields = {f[:1]: f[1:].decode() for f in body.split(b"\0") if f}
        super().__init__(fields.get(b"M", ""))
        self.sqlstate = fields.get(b"C", "")


class Connection:
    def __init__(self, addr: str, timeout: float) -> None:
        host, port = addr.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), timeout)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.reader = self.socket.makefile("rb")
        self.exchange(b"", struct.pack("!I", 3 << 16) + b"user\0postgres\0\0")

    def query(self, sql: str, timeout: float) -> str | None:
        self.socket.settimeout(timeout)
        return self.exchange(b"Q", sql.encode() + b"\0")

    def exchange(self, kind: bytes, body: bytes) -> str | None:
        """Send a message, read up to ReadyForQuery, and return the only column of the last row."""
        self.socket.sendall(kind + struct.pack("!I", len(body) + 4) + body)
        value: str | None = None
        error: ServerError | None = None
        while True:
            head = self.reader.read(5)
            if len(head) < 5:
                raise ConnectionError(str(error or "the server closed the connection"))
            body = self.reader.read(struct.unpack("!I", head[1:])[0] - 4)
            if head[:1] == b"D":
                value = body[6:].decode()
            elif head[:1] == b"E":
                error = ServerError(body)
            elif head[:1] == b"Z":
                if error:
                    raise error
                return value


def literal(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


def statement(op: str, key: str, value: str) -> str:
    if op == "get":
        return f"select v from kv where k = {literal(key)}"
    if op == "put":
        return f"insert into kv values ({literal(key)}, {literal(value)}) on conflict (k) do update set v = excluded.v"
    sys.exit(f"client.py supports get and put, not {op}")


READ_ONLY = "25006"  # SQLSTATE of a write on a standby


def main() -> None:
    connections: dict[str, Connection] = {}
    for line in sys.stdin:
        request = json.loads(line)
        addr, timeout = request["addr"], request["timeout_ms"] / 1000
        sql = statement(request["op"], request["key"], request.get("value", ""))
        reply: dict[str, str | None]
        sent = False
        try:
            if addr not in connections:
                connections[addr] = Connection(addr, timeout)
            sent = True  # from here on, the server may have committed it
            reply = {"outcome": "ok", "result": connections[addr].query(sql, timeout)}
        except ServerError as e:
            reply = {"outcome": "fail" if not sent or e.sqlstate == READ_ONLY else "unknown", "error": str(e)}
        except OSError as e:
            connections.pop(addr, None)
            reply = {"outcome": "unknown" if sent else "fail", "error": str(e)}
        print(json.dumps(reply), flush=True)


if __name__ == "__main__":
    main()
