"""The HTTP client with which the shop's services call each other, and the switches for its bugs."""

import http.client
import json
import os
import sys
import threading
import time
import uuid
from typing import Any

BUGS = (
    "no-idempotency-key",
    "new-key-per-retry",
    "key-race",
    "swallowed-error",
    "exhausted-retries",
    "empty-retry-body",
    "no-timeout",
    "pool-leak",
    "stuck-breaker",
    "retry-storm",
)
BUG = os.environ.get("BUG", "")
if BUG and BUG not in BUGS:
    sys.exit(f"unknown BUG {BUG}; use one of {', '.join(BUGS)}")

PORT = 8000
TIMEOUT = 1.0  # seconds for one attempt
ATTEMPTS = 3
BACKOFF = 0.05  # seconds before the first retry; doubles for each further one
POOL_SIZE = 32
BREAKER_THRESHOLD = 20  # consecutive failed calls that open the circuit breaker
BREAKER_COOLDOWN = 1.0  # seconds for which the breaker stays open

Json = dict[str, Any]
Reply = tuple[int, Json]


class Unavailable(Exception):
    """A call failed. It may have taken effect nevertheless."""


class Client:
    """Calls one service, with a timeout, retries, a limit on connections and a circuit breaker."""

    def __init__(self, host: str, switches: list[str]) -> None:
        """switches lists the bugs that this client has when BUG names them."""
        self.host = host
        self.bug = BUG if BUG in switches else ""
        self.pool = threading.Semaphore(POOL_SIZE)
        self.failed_calls = 0
        self.open_until = 0.0

    def call(self, method: str, path: str, body: Json | None = None, key: str = "") -> Reply:
        """Sends a request unless the breaker is open. key is the request's idempotency key."""
        if time.monotonic() < self.open_until:
            raise Unavailable(f"{self.host}: the circuit breaker is open")
        try:
            reply = self.send_with_retries(method, path, json.dumps(body).encode() if body else b"", key)
        except Unavailable:
            self.failed_calls += 1
            if self.failed_calls >= BREAKER_THRESHOLD:
                cooldown = float("inf") if self.bug == "stuck-breaker" else BREAKER_COOLDOWN
                self.open_until = time.monotonic() + cooldown
            raise
        self.failed_calls = 0
        return reply

    def send_with_retries(self, method: str, path: str, body: bytes, key: str) -> Reply:
        attempt = 1
        while True:
            if self.bug == "no-idempotency-key":
                key = ""
            if self.bug == "new-key-per-retry":
                key = str(uuid.uuid4())
            try:
                return self.send(method, path, body, key)
            except Unavailable:
                if self.bug == "retry-storm":
                    continue
                if attempt == ATTEMPTS and self.bug == "exhausted-retries":
                    return 200, {}
                if attempt == ATTEMPTS:
                    raise
            if self.bug == "empty-retry-body":
                body = b""
            time.sleep(BACKOFF * 2 ** (attempt - 1))
            attempt += 1

    def send(self, method: str, path: str, body: bytes, key: str) -> Reply:
        if not self.pool.acquire(timeout=TIMEOUT):
            raise Unavailable(f"{self.host}: no free connection")
        connection = http.client.HTTPConnection(self.host, PORT, timeout=None if self.bug == "no-timeout" else TIMEOUT)
        release = True
        try:
            connection.request(method, path, body, {"Idempotency-Key": key} if key else {})
            response = connection.getresponse()
            if self.bug == "swallowed-error":
                return 200, {}
            if response.status >= 400 and response.status != 404:
                release = self.bug != "pool-leak"
                raise Unavailable(f"{self.host}: status {response.status}")
            return response.status, json.loads(response.read())
        except (OSError, ValueError, http.client.HTTPException) as error:
            raise Unavailable(f"{self.host}: {error}") from error
        finally:
            connection.close()
            if release:
                self.pool.release()
