"""A web shop. Each path has one weakness, which shows for 5 s after GET /incident."""

import functools
import gc
import http.client
import threading
import time
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

incident_end = 0.0
per_thread = threading.local()


def in_incident() -> bool:
    return time.monotonic() < incident_end


def start_incident() -> int:
    global incident_end
    incident_end = time.monotonic() + 5
    return 0


def watch_memory() -> None:
    while True:
        time.sleep(0.12)
        if in_incident():
            gc.collect()


@functools.cache
def load_profiles() -> list[list[list[int]]]:
    threading.Thread(target=watch_memory, daemon=True).start()
    return [[[user], [user + 1]] for user in range(300_000)]


def show_profile() -> int:
    return load_profiles()[7][0][0]


def render_page() -> int:
    return len("".join(f"<li>{row * row}</li>" for row in range(15_000)))


def fetch_catalog() -> int:
    if not hasattr(per_thread, "connection"):
        per_thread.connection = http.client.HTTPConnection("n2", 8080)
    per_thread.connection.request("GET", "/catalog")
    return len(per_thread.connection.getresponse().read())


def quote() -> int:
    time.sleep(0.06 if in_incident() else 0.002)
    return 42


HANDLERS: dict[str, Callable[[], int]] = {
    "/incident": start_incident,
    "/profile": show_profile,
    "/page": render_page,
    "/browse": fetch_catalog,
    "/quote": quote,
}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    wbufsize = -1  # sends the headers and the body together

    def do_GET(self) -> None:
        body = str(HANDLERS[self.path.partition("?")[0]]()).encode()
        self.send_response_only(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class Server(ThreadingHTTPServer):
    request_queue_size = 128


Server(("", 8080), Handler).serve_forever()
