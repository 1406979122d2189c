"""The scenario `servers`: fetches with one attempt go to real servers, through idle periods and graceful restarts.

    main.py [--brief] [--libraries FOLDER] MESH MODULE FOLDER

With --libraries, the node runs on the loader and the libraries in that folder, such as those of another Debian release.
MESH_TEST_SEED decides the pauses.
"""
import argparse
import asyncio
import contextlib
import json
import os
import random
import subprocess
import sys
import time
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.request import urlopen

from machines import PATIENCE_S, enter_private_network, launch, run
from servers import Nginx, NodeJs, Server, Uvicorn, until
from wire import SLOT_BYTES, Connection, Wire

HTTP_PORT, SLOTS = 8080, 4
SLACK_S = 0.1  # for which the node may be descheduled between its check of a connection and its send
REQUIRED = ["answered", "reused", "after a close", "restarts"]  # in each lane


@dataclass
class Fetch:
    path: str
    slot: int
    began_at: float
    ended_at: float
    outcome: Any  # the reply of requester.c


async def ask(path: str, message: object) -> Any:
    reader, writer = await asyncio.open_connection("127.0.0.1", HTTP_PORT)
    body = json.dumps(message)
    writer.write(f"POST {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\nContent-Type: application/json\r\n"
                 f"Mesh-Timeout-Ms: 30000\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
    response = await asyncio.wait_for(reader.read(), PATIENCE_S)
    writer.close()
    assert response.startswith(b"HTTP/1.1 200"), response
    return json.loads(response.partition(b"\r\n\r\n")[2])


class Lane:
    """One form of fetch to one server, in bursts. It has a service and a wire of its own."""

    def __init__(self, server: Server, form: str, version: str, seed: int) -> None:
        self.server, self.form, self.version = server, form, version
        self.name = f"{server.name}-{form}"
        self.random = random.Random(f"{seed}/{self.name}")
        self.wire = Wire(server.port)
        self.fetches: list[Fetch] = []
        self.bursts = 0
        self.counts: Counter[str] = Counter()
        self.violations: list[str] = []

    async def fetch(self, slot: int) -> None:
        path, began_at = f"/{self.name}/{self.bursts}/{slot}", time.monotonic()
        order = [self.name, path, "x" * slot * SLOT_BYTES, int(self.form == "stream")]
        outcome = await ask(f"/call/requests/Requester/{self.name}-{slot}", order)
        self.fetches.append(Fetch(path, slot, began_at, time.monotonic(), outcome))

    async def burst(self) -> None:
        self.bursts += 1
        await asyncio.gather(*(self.fetch(slot) for slot in range(1, SLOTS + 1)))

    async def play_idle_periods(self, count: int) -> None:
        """Sends bursts on open connections, well after their close has arrived, and while it is on its way."""
        connections = self.wire.connections
        for _ in range(count):
            await self.burst()
            await self.burst()
            await until(f"{self.name} is closed", lambda: not any(each.is_open() for each in connections))
            await asyncio.sleep(SLACK_S * self.random.uniform(2, 5))
            await self.burst()
            self.counts["after a close"] += SLOTS
            used = [each for each in connections if each.is_open()]
            await until(f"{self.name} is closing",
                        lambda: not used or any(each.close_sent_at or not each.is_open() for each in used))
            await self.burst()

    async def play_until(self, is_over: asyncio.Event) -> None:
        while not is_over.is_set():
            await self.burst()
            await asyncio.sleep(self.random.choice([0, 0.05, 0.3, 0.8]))

    # ---- The verdict ----

    def explain(self, fetch: Fetch, arrivals: int, unused: list[Connection]) -> str | None:
        """Returns how a failed fetch has crossed the server's close, or None. Takes its connection out of `unused`."""
        sends = [(at, each) for each in self.wire.connections for slot, at in each.requests
                 if slot == fetch.slot and fetch.began_at <= at < self.next_start(fetch)]
        if arrivals > 0:
            return None
        if fetch.outcome["error"] == "broken" and sends:
            sent_at, connection = max(sends, key=lambda send: send[0])
            closed_at = connection.close_received_at
            if is_closed_by_server(connection) and closed_at is not None and sent_at < closed_at + SLACK_S:
                return "crossed a close"
        for each in unused if fetch.outcome["error"] in ("connect", "broken") else []:
            if fetch.began_at <= each.opened_at <= fetch.ended_at:
                unused.remove(each)
                return "closed in the handshake"
        return None

    def next_start(self, fetch: Fetch) -> float:
        later = (each.began_at for each in self.fetches if each.slot == fetch.slot and each.began_at > fetch.began_at)
        return min(later, default=float("inf"))

    def judge(self, arrivals: list[list[str]]) -> None:
        unused = [each for each in self.wire.connections if not each.requests and is_closed_by_server(each)]
        for fetch in self.fetches:
            versions = [version for path, version in arrivals if path == fetch.path]
            outcome = fetch.outcome
            expected = (200, f"data: {fetch.path}\n\n" * 3, 0) if self.form == "whole" else (200, "", 3)
            if len(versions) > 1:
                self.violations.append(f"{fetch.path} has arrived {len(versions)} times")
            elif versions == [self.version] and (outcome["status"], outcome["body"], outcome["events"]) == expected:
                self.counts["answered"] += 1
            elif cause := self.explain(fetch, len(versions), unused):
                self.counts[cause] += 1
            else:
                self.violations.append(f"{fetch.path} has crossed no close: {outcome}, arrivals {versions}")
        self.counts["connections"] = len(self.wire.connections)
        self.counts["reused"] = sum(len(each.requests[1:]) for each in self.wire.connections)
        self.counts["restarts"] = self.server.starts - 1
        self.violations += [f"{self.name}: none {kind}" for kind in REQUIRED if self.counts[kind] == 0]


def is_closed_by_server(connection: Connection) -> bool:
    """Whether the server has closed by itself, and not in reply to the client."""
    sent_at = connection.close_sent_at
    return sent_at is not None and sent_at <= (connection.client_closed_at or sent_at)


async def start_node(args: argparse.Namespace, lanes: list[Lane]) -> "subprocess.Popen[bytes]":
    loader = [next(args.libraries.glob("ld-linux*")), "--library-path", args.libraries] if args.libraries else []
    services = [f"--service={lane.name},url=https://127.0.0.1:{await lane.wire.listen()},ca={args.folder}/cert.pem"
                for lane in lanes]
    node = launch(args.folder / "mesh.log", *loader, args.mesh, "run", "--name=n@127.0.0.1", "--cookie=mesh",
                  "--no-epmd", "--port=4370", f"--http=127.0.0.1:{HTTP_PORT}", f"--module={args.module}",
                  "--capability=requests", *services)

    def is_healthy() -> bool:
        assert node.poll() is None, f"the node has exited; see {args.folder}"
        with contextlib.suppress(OSError), urlopen(f"http://127.0.0.1:{HTTP_PORT}/health", timeout=PATIENCE_S):
            return True
        return False

    await until("the node is healthy", is_healthy)
    return node


async def restart_often(server: Server, count: int, seed: int) -> None:
    dice = random.Random(f"{seed}/{server.name}")
    for _ in range(count):
        await server.restart()
        await asyncio.sleep(dice.uniform(1.5, 2.5))


async def play(args: argparse.Namespace, restarted: list[Server], lanes: list[Lane], seed: int) -> str:
    """Returns the file of the node's libcurl."""
    node = await start_node(args, lanes)
    await asyncio.gather(*(lane.play_idle_periods(1 if args.brief else 5) for lane in lanes))
    is_over = asyncio.Event()
    load = asyncio.gather(*(lane.play_until(is_over) for lane in lanes))
    await asyncio.gather(*(restart_often(server, 2 if args.brief else 10, seed) for server in restarted))
    is_over.set()
    await load
    maps = Path(f"/proc/{node.pid}/maps").read_text()
    node.terminate()
    await until("the node has stopped", lambda: node.poll() is not None)
    assert node.returncode == 0, f"the node has exited with {node.returncode}"
    return next(word for word in maps.split() if "/libcurl.so" in word)


async def run_scenario(args: argparse.Namespace) -> int:
    seed = int(os.environ.get("MESH_TEST_SEED") or 0)
    upstream = NodeJs("http", 9000, args.folder)
    nginx, uvicorn = Nginx(9001, upstream), Uvicorn("uvicorn", 9002, args.folder)
    https, http2 = NodeJs("https", 9003, args.folder), NodeJs("http2", 9004, args.folder)
    restarted = [nginx, uvicorn, https, http2]
    lanes = [Lane(server, "stream", "1.1", seed) for server in (nginx, uvicorn, https)]
    lanes += [Lane(server, "whole", "2.0" if server in (nginx, http2) else "1.1", seed) for server in restarted]
    try:
        await asyncio.gather(*(server.start() for server in [upstream, *restarted]))
        libcurl = await play(args, restarted, lanes, seed)
    finally:
        for server in [upstream, *restarted]:
            server.stop()
    arrivals = [line.split() for line in (args.folder / "arrivals.log").read_text().splitlines()]
    for lane in lanes:
        lane.judge(arrivals)
        print(f"servers: {lane.name}: " + ", ".join(f"{kind}: {count}" for kind, count in sorted(lane.counts.items())))
    violations = [violation for lane in lanes for violation in lane.violations]
    if not any(lane.counts["crossed a close"] for lane in lanes):
        violations.append("no request has crossed a close")
    if args.libraries and not Path(libcurl).is_relative_to(args.libraries):
        violations.append(f"the node has not loaded its libcurl from {args.libraries}")
    for violation in violations[:20]:
        print(f"servers: {violation}")
    print(f"{'FAILED ' if violations else 'ok     '} servers: {len(violations)} violations in "
          f"{sum(len(lane.fetches) for lane in lanes)} fetches with {libcurl} and MESH_TEST_SEED={seed}")
    return 1 if violations else 0


def main() -> int:
    def absolute(text: str) -> Path:
        return Path(text).resolve()

    parser = argparse.ArgumentParser()
    parser.add_argument("--brief", action="store_true")
    parser.add_argument("--libraries", type=absolute)
    parser.add_argument("mesh", type=absolute)
    parser.add_argument("module", type=absolute)
    parser.add_argument("folder", type=absolute)
    args = parser.parse_args()
    args.folder.mkdir(parents=True, exist_ok=True)
    for log in args.folder.glob("*.log"):
        log.unlink()
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        del os.environ[name]  # the private network has no proxy
    enter_private_network()
    run(*"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=server".split(),
        "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", args.folder / "key.pem", "-out", args.folder / "cert.pem")
    return asyncio.run(run_scenario(args))


if __name__ == "__main__":
    sys.exit(main())
