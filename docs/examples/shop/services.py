"""The three services of a shop. The first argument names the service to run.

    client --> web --> orders --> payments

web passes a checkout on to orders. orders has payments charge the customer, stores the order, and confirms it. A
background worker of orders then sends the invoice to payments. Every confirmed order must exist exactly once, with one
charge and one invoice.
"""

import json
import sqlite3
import sys
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from client import BUG, PORT, Client, Json, Reply, Unavailable

PRICE = 42
OUTBOX_POLL_INTERVAL = 0.05  # seconds


@dataclass
class Request:
    order: str  # the last part of the path
    body: Json
    key: str | None  # the idempotency key


# Routes maps a method and the first part of a path, such as "POST orders", to its handler.
Routes = dict[str, Callable[[Request], Reply]]
Statement = tuple[str, list[Any]]


class Database:
    """An SQLite database whose commits survive a power loss."""

    def __init__(self, schema: str) -> None:
        self.lock = threading.Lock()
        self.connection = sqlite3.connect("/data/shop.db", check_same_thread=False)
        self.connection.executescript(
            "PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;" + schema
        )

    def query(self, sql: str, *values: Any) -> list[Any]:
        with self.lock:
            return self.connection.execute(sql, values).fetchall()

    def commit(self, *statements: Statement) -> None:
        with self.lock, self.connection:
            for sql, values in statements:
                self.connection.execute(sql, values)

    def describe(self, table: str, order: str) -> Reply:
        """Replies with the number of an order's rows in a table, and with their amount."""
        count, amount = self.query(f"SELECT count(*), max(amount) FROM {table} WHERE order_id = ?", order)[0]
        return (200, {"count": count, "amount": amount}) if count else (404, {})


def table_schema(name: str) -> str:
    """The unique key turns a repeated INSERT OR IGNORE into a no-op."""
    unique = "" if name == "orders" and BUG == "key-race" else "UNIQUE"
    return f"""
        CREATE TABLE IF NOT EXISTS {name} (key TEXT {unique}, order_id TEXT, amount INTEGER);
        CREATE INDEX IF NOT EXISTS {name}_by_order ON {name} (order_id);"""


def insert(table: str, request: Request) -> Statement:
    values = [request.key, request.order, request.body.get("amount", 0)]
    return f"INSERT OR IGNORE INTO {table} VALUES (?, ?, ?)", values


def web() -> Routes:
    backend = Client("orders", ["no-idempotency-key", "pool-leak"])
    return {
        "POST checkout": lambda r: backend.call("POST", f"/orders/{r.order}", {"amount": PRICE}, r.key or ""),
        "GET orders": lambda r: backend.call("GET", f"/orders/{r.order}"),
    }


def orders() -> Routes:
    db = Database(table_schema("orders") + table_schema("outbox"))
    charges = Client(
        "payments", ["new-key-per-retry", "exhausted-retries", "empty-retry-body", "stuck-breaker", "retry-storm"]
    )
    invoices = Client("payments", ["swallowed-error", "no-timeout"])

    def place_order(request: Request) -> Reply:
        if not db.query("SELECT 1 FROM orders WHERE order_id = ? AND key = ?", request.order, request.key):
            charges.call("POST", f"/charges/{request.order}", request.body, f"charge-{request.order}")
            db.commit(insert("orders", request), insert("outbox", request))
        return 201, {}

    def send_invoices() -> None:
        while True:
            time.sleep(OUTBOX_POLL_INTERVAL)
            for row, order, amount in db.query("SELECT rowid, order_id, amount FROM outbox"):
                try:
                    invoices.call("POST", f"/invoices/{order}", {"amount": amount}, f"invoice-{order}")
                except Unavailable:
                    break
                db.commit(("DELETE FROM outbox WHERE rowid = ?", [row]))

    threading.Thread(target=send_invoices, daemon=True).start()
    return {"POST orders": place_order, "GET orders": lambda r: db.describe("orders", r.order)}


def payments() -> Routes:
    db = Database(table_schema("charges") + table_schema("invoices"))

    def store(table: str, request: Request) -> Reply:
        db.commit(insert(table, request))
        return 201, {}

    return {
        "POST charges": lambda r: store("charges", r),
        "GET charges": lambda r: db.describe("charges", r.order),
        "POST invoices": lambda r: store("invoices", r),
        "GET invoices": lambda r: db.describe("invoices", r.order),
    }


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    routes: Routes = {}

    def route(self) -> Reply:
        length = int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(length)
        if len(body) < length:
            return 400, {"error": "the body is incomplete"}
        resource, _, order = self.path.lstrip("/").partition("/")
        handler = self.routes.get(f"{self.command} {resource}")
        if handler is None:
            return 404, {}
        try:
            return handler(Request(order, json.loads(body or b"{}"), self.headers.get("Idempotency-Key")))
        except Unavailable as error:
            return 503, {"error": str(error)}

    def respond(self) -> None:
        status, reply = self.route()
        body = json.dumps(reply).encode()
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: Any) -> None:
        """Requests are not logged."""

    do_GET = respond
    do_POST = respond


class Server(ThreadingHTTPServer):
    request_queue_size = 256

    def handle_error(self, request: Any, client_address: Any) -> None:
        """A caller that has given up is not worth a stack trace."""
        if not isinstance(sys.exc_info()[1], ConnectionError):
            super().handle_error(request, client_address)


if __name__ == "__main__":
    Handler.routes = {"web": web, "orders": orders, "payments": payments}[sys.argv[1]]()
    Server(("", PORT), Handler).serve_forever()
