#!/usr/bin/env python3
"""Starts many nodes of `mesh run` at once with --local-epmd, and measures how long it takes until all are linked.

The nodes use an epmd of their own. The links are counted from their logs, so that the measurement costs them nothing.
Arguments after `--` go to every node. The exit code is 1 if a link is missing at the end.
"""

import argparse
import os
import re
import socket
import subprocess
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path

POLL_S = 0.1
EPMD_START_S = 10


class Node:
    """A running node, and what its log has said so far."""

    def __init__(self, command: list[str], log: Path) -> None:
        with log.open("w") as output:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                                            start_new_session=True)
        self.log = log.open()
        self.unread = ""
        self.messages: Counter[str] = Counter()

    def count_links(self) -> int:
        *lines, self.unread = (self.unread + self.log.read()).split("\n")
        self.messages.update(found[1] for line in lines if (found := re.search(r'"(?:msg|message)":"([^"]*)"', line)))
        return self.messages["connected"] - self.messages["disconnected"]

    def cpu_s(self) -> float:
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return int(listener.getsockname()[1])


def await_epmd(port: int) -> None:
    until = time.monotonic() + EPMD_START_S
    while time.monotonic() < until:
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                return
        time.sleep(POLL_S)
    sys.exit("startup.py: epmd has not started")


def measure(nodes: list[Node], began: float, limit_s: float) -> bool:
    """Waits until every node is linked to all others, and prints the result."""
    expected = len(nodes) * (len(nodes) - 1)
    while (ends := sum(node.count_links() for node in nodes)) < expected and time.monotonic() < began + limit_s:
        time.sleep(POLL_S)
    print(f"{len(nodes)} nodes: {ends // 2} of {expected // 2} links after {time.monotonic() - began:.1f} s, "
          f"with {sum(node.cpu_s() for node in nodes):.1f} s of CPU time")
    for message, count in sum((node.messages for node in nodes), Counter[str]()).most_common():
        print(f"{count:8} {message}")
    return ends == expected


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mesh", default=str(Path(__file__).parents[2] / "build/release/mesh"), help="the program")
    parser.add_argument("--nodes", type=int, default=100)
    parser.add_argument("--seconds", type=float, default=30, help="the longest wait")
    parser.add_argument("flags", nargs="*", help="further flags of mesh run")
    options = parser.parse_args()
    port = free_port()
    os.environ.update(ERL_EPMD_PORT=str(port), MESH_COOKIE=os.urandom(16).hex())
    command = [options.mesh, "run", "--local-epmd", "--capability=game", "--log-format=json", *options.flags]
    nodes: list[Node] = []
    with tempfile.TemporaryDirectory() as folder:
        epmd = subprocess.Popen([options.mesh, "epmd"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            await_epmd(port)
            began = time.monotonic()
            for i in range(options.nodes):
                nodes.append(Node([*command, f"--name=n{i}@127.0.0.1"], Path(folder, f"n{i}")))
            return 0 if measure(nodes, began, options.seconds) else 1
        finally:
            for process in [*(node.process for node in nodes), epmd]:
                process.kill()
            for process in [*(node.process for node in nodes), epmd]:
                process.wait()


if __name__ == "__main__":
    sys.exit(main())
