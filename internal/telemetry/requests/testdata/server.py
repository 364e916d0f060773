"""server.py MODEL WORK PEER: prints its port, and answers each byte with two, after work that takes 20 ms or more."""

import asyncio
import fcntl
import os
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

model, kind, peer = sys.argv[1:]
lock = threading.Lock()
pool = ThreadPoolExecutor(1)


def call(family: int, style: int, address: str | tuple[str, int]) -> None:
    with socket.socket(family, style) as s:
        if style == socket.SOCK_DGRAM:
            s.sendto(b"?", address)
        else:
            s.connect(address)
            s.send(b"?")
        s.settimeout(0.02 if kind == "timeout" else None)
        try:
            s.recv(2)
        except TimeoutError:
            pass


def answer(client: socket.socket) -> None:
    if kind == "sleep":
        time.sleep(0.02)
    elif kind == "compute":
        until = time.thread_time() + 0.02
        while time.thread_time() < until:
            pass
    elif kind == "spin":  # holds the GIL for several of its 5 ms time slices
        for _ in range(2_000_000):
            pass
    elif kind == "lock":
        with lock:
            time.sleep(0.02)
    elif kind == "flock":
        with open(peer, "w") as f:
            fcntl.flock(f, fcntl.LOCK_EX)
            time.sleep(0.02)
    elif kind == "child":
        subprocess.run(["awk", "BEGIN { for (i = 0; i < 200000; i++) s += i }"], check=True)
    elif kind == "tcp":
        call(socket.AF_INET, socket.SOCK_STREAM, ("127.0.0.1", int(peer)))
    elif kind in ("udp", "timeout"):
        call(socket.AF_INET, socket.SOCK_DGRAM, ("127.0.0.1", int(peer)))
    elif kind == "unix":
        call(socket.AF_UNIX, socket.SOCK_STREAM, "\0" + peer)
    for part in [b"o", b"k"] if kind == "nagle" else [b"ok"]:
        client.send(part)


def serve(client: socket.socket) -> None:
    with client:
        while client.recv(1):
            if model == "pool":
                pool.submit(answer, client)
            else:
                answer(client)


async def serve_in_loop(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while await reader.read(1):
        if kind == "tcp":
            replies, calls = await asyncio.open_connection("127.0.0.1", int(peer))
            calls.write(b"?")
            await replies.read(2)
            calls.close()
        elif kind == "block":
            time.sleep(0.02)
        else:
            await asyncio.sleep(0.02)
        writer.write(b"ok")


async def loop() -> None:
    await (await asyncio.start_server(serve_in_loop, sock=listener)).serve_forever()


listener = socket.create_server(("127.0.0.1", 0))
print(listener.getsockname()[1], flush=True)
if model == "loop":
    asyncio.run(loop())
while True:
    accepted, _ = listener.accept()
    if model != "fork":
        threading.Thread(target=serve, args=[accepted]).start()
    elif os.fork() == 0:
        serve(accepted)
        sys.exit()
