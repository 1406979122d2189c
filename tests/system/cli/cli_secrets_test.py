"""Changes the cookie, TLS and the HTTP token of a cluster under load. No call may fail, and no state may be lost.

The states are only in the nodes' memory. The short form has two nodes, and changes cookie and TLS together. The long
one (LONG_TESTS) has three, and changes them separately.

cli_secrets_test.py MESH MODULE    MODULE: tally.c as a shared object
"""

import json
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).parents[1]))
from evidence import temporary_folder

MESH, MODULE = (str(Path(word).resolve()) for word in sys.argv[1:3])
LONG = "LONG_TESTS" in os.environ
LETTERS, IDS = ("abc", 24) if LONG else ("ab", 12)
PATIENCE_S, PEERS = 100, len(LETTERS) - 1
OLD, NEW, FIRST, SECOND = "cookie-before", "cookie-after", "token-before", "token-after"
SECRETS = [OLD, NEW, FIRST, SECOND]
TLS = ["--tls-cert", "127.0.0.1.pem", "--tls-key", "127.0.0.1.key", "--tls-ca", "ca.pem"]


def wait_until(condition: Callable[[], object]) -> None:
    late = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < late, "waited in vain"
        time.sleep(0.2)


def save(name: str, text: str) -> None:
    """Replaces a file that only its owner may read."""
    Path("next").touch(0o600)
    Path("next").write_bytes(text.encode())
    os.rename("next", name)


def mesh(*words: str) -> str:
    done = subprocess.run([MESH, *words], capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


class Node:
    """A node that can be restarted with other flags. All its runs share one log."""

    def __init__(self, letter: str, port: int) -> None:
        self.name, self.port, self.log = f"{letter}@127.0.0.1", port, Path(f"{letter}.log")
        self.tokens = f"{letter}.tokens"
        self.process: subprocess.Popen[bytes] | None = None
        save(self.tokens, FIRST + "\n")

    def start(self, flags: list[str]) -> None:
        usual = (
            f"--name {self.name} --capability t,shards=16 --http 127.0.0.1:{self.port} --http-token-file {self.tokens} "
            f"--connect a@127.0.0.1 --connect b@127.0.0.1 --connect c@127.0.0.1 --drain-ms {PATIENCE_S}000 "
            "--spin-us 0 --log-level debug"
        )
        with self.log.open("a") as log:
            command = [MESH, "run", "--module", MODULE, *usual.split(), *flags]
            self.process = subprocess.Popen(command, stdout=log, stderr=log)

    def stop(self) -> None:
        process, self.process = self.process, None
        if process:
            process.terminate()
            assert process.wait(PATIENCE_S) == 0, self.log.read_text()

    def ask(self, path: str, body: str | None = None, token: str = FIRST) -> tuple[int, str]:
        headers = {
            "Authorization": f"Bearer {token}",
            "Content-Type": "application/json",
            "Mesh-Timeout-Ms": f"{PATIENCE_S}000",
        }
        try:
            with closing(HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)) as connection:
                connection.request("GET" if body is None else "POST", path, body, headers)
                response = connection.getresponse()
                return response.status, response.read().decode()
        except OSError as error:
            return 0, str(error)

    def metric(self, name: str) -> int:
        status, text = self.ask("/metrics")
        assert not any(secret in text for secret in SECRETS)
        values = [line.split()[1] for line in text.splitlines() if line.startswith(f"mesh_cluster_{name} ")]
        return int(values[0]) if status == 200 and values else -1

    def await_shards(self) -> None:
        wait_until(lambda: self.ask("/health")[0] == 200 and self.metric("nodes") == PEERS)
        wait_until(lambda: self.metric("shards_held") > 0)


class Load(threading.Thread):
    """Adds 1 to each id in turn, through the nodes that are in service, and checks every sum."""

    def __init__(self, nodes: list[Node]) -> None:
        super().__init__(daemon=True)
        self.lock = threading.Lock()  # held during a call; guards the next two
        self.nodes, self.token = list(nodes), FIRST
        self.calls, self.running = 0, True
        self.failures: list[str] = []

    def run(self) -> None:
        while self.running:
            with self.lock:
                node = self.nodes[self.calls // IDS % len(self.nodes)]
                answer = node.ask(f"/call/t/Tally/{self.calls % IDS}", "1", self.token)
            if answer[0] != 200 or json.loads(answer[1]) != self.calls // IDS + 1:
                self.failures.append(f"call {self.calls} at {node.name}: {answer}")
            self.calls += 1
            time.sleep(0.01 if LONG else 0.08)

    def check(self) -> None:
        """Waits until every id has been called once more."""
        enough = self.calls + IDS
        wait_until(lambda: self.calls >= enough or not self.is_alive())
        assert self.is_alive() and not self.failures, self.failures[:5]

    def take_out(self, node: Node) -> None:
        with self.lock:
            self.nodes.remove(node)
        node.stop()

    def restart(self, node: Node, flags: list[str]) -> None:
        self.take_out(node)
        self.put_back(node, flags)

    def put_back(self, node: Node, flags: list[str]) -> None:
        node.start(flags)
        node.await_shards()
        with self.lock:
            self.nodes.append(node)


def column(name: str, flags: list[str]) -> dict[str, Any]:
    rows = json.loads(mesh("nodes", "--json", "--node", "a@127.0.0.1", "--timeout-ms", f"{PATIENCE_S}000", *flags))
    return {row["node"][0]: row[name] for row in rows}


def check_refused(load: Load, node: Node, wrong: list[str], why: str) -> None:
    """A node that skips the transition does not serve, and the others go on."""
    node.start(wrong)
    wait_until(lambda: '"status":"refused"' in node.ask("/health")[1])
    assert node.ask("/health")[0] == 503 and why in node.ask("/health")[1]
    status, text = node.ask("/call/t/Tally/0", "1000")
    assert status == 503 and "MESH_ENOQUORUM" in text and "refuses this node" in text, text
    wait_until(lambda: node.metric("refusing_peers") == PEERS)
    wait_until(lambda: "ERROR refused by a configured peer; not serving" in node.log.read_text())
    load.check()
    node.stop()


def check_late_refusal(nodes: list[Node]) -> None:
    """A node that serves alone because its peer was frozen stops when that peer refuses it."""
    a, b, *others = nodes
    for node in a, *others:
        node.stop()
    assert b.process
    b.process.send_signal(signal.SIGSTOP)
    try:
        a.start(["--cookie", "another"])
        wait_until(lambda: a.ask("/health")[0] == 200)
        assert a.ask("/call/t/Tally/late", "1", SECOND)[0] == 200
    finally:
        b.process.send_signal(signal.SIGCONT)
    wait_until(lambda: '"status":"refused"' in a.ask("/health")[1])
    assert "MESH_ENOQUORUM" in a.ask("/call/t/Tally/late", "1", SECOND)[1]
    assert b.ask("/call/t/Tally/late", "1", SECOND)[0] == 200
    rows = json.loads(mesh("nodes", "--json", "--node", a.name, "--cookie", "another", "--timeout-ms", "100000"))
    assert [row["state"] for row in rows] == ["refused"], rows


def rotate(load: Load, nodes: list[Node], during: list[str], after: list[str], columns: list[str]) -> None:
    """Two rolling restarts, of which the first has already stopped node a. `columns` show the progress."""
    a, *others = nodes
    peers = [node.name for node in others]
    load.put_back(a, during)
    for name in columns:
        assert column(name, during) == {letter: peers if letter == "a" else None for letter in LETTERS}
        assert a.metric(f"{name}_links") == PEERS
    for node in others:
        load.restart(node, during)
    for name in columns:
        assert column(name, during) == {letter: [] for letter in LETTERS}
        assert [node.metric(f"{name}_links") for node in nodes] == [0] * len(nodes)
    for node in nodes:
        load.restart(node, after)
    load.check()


def change_cookie_and_tls(load: Load, nodes: list[Node]) -> None:
    a = nodes[0]
    new, both = ["--cookie", NEW], ["--cookie", NEW, "--old-cookie-file", "old-cookie"]
    either = [*TLS, "--allow-plain"]
    save("old-cookie", OLD + "\n")
    load.take_out(a)
    check_refused(load, a, new, "cookies differ")
    check_refused(load, a, ["--cookie", OLD, *TLS], "requires TLS")
    if not LONG:
        rotate(load, nodes, both + either, new + TLS, ["old_cookie", "plain"])
    else:
        rotate(load, nodes, both, new, ["old_cookie"])
        load.take_out(a)
        rotate(load, nodes, new + either, new + TLS, ["plain"])
        for flags in new + either, new:
            for node in nodes:
                load.restart(node, flags)
    assert "WARN connections without TLS are allowed" in a.log.read_text()
    assert "INFO peer uses the old cookie peer=b@127.0.0.1" in a.log.read_text()


def change_token(load: Load, nodes: list[Node]) -> None:
    a = nodes[0]
    Path(a.tokens).write_text("")
    wait_until(lambda: 'setting=http-token-file detail="keeping the previous tokens: a.tokens:1: ' in a.log.read_text())
    assert a.ask("/stats", token="")[0] == 401
    for node in nodes:
        save(node.tokens, f"\ufeff{FIRST} \r\n{SECOND} ")
    wait_until(lambda: all(node.ask("/stats", token=SECOND)[0] == 200 for node in nodes))
    load.check()
    with load.lock:
        load.token = SECOND
    for node in nodes:
        Path(node.tokens).write_text(SECOND + "\n")
    wait_until(lambda: all(node.ask("/stats")[0] == 401 for node in nodes))
    wait_until(lambda: 'setting=http-token-file detail="reloaded; tokens in use: 1"' in a.log.read_text())


def check_secrecy(nodes: list[Node]) -> None:
    http = "http: 127.0.0.1:1\nhttp-token-file: a.tokens"
    save("mesh.yml", f"name: a@127.0.0.1\ncookie: {NEW}\nold-cookie: {OLD}\n{http}\n")
    texts = [mesh("check-config", "mesh.yml"), mesh("check-config", "mesh.yml", "--json")]
    for text in texts + [node.log.read_text() for node in nodes]:
        assert not any(secret in text for secret in SECRETS), text


def main() -> None:
    ports = subprocess.check_output([Path(__file__).resolve().parents[2] / "support/free_ports.pl", "4", str(os.getpid())])
    epmd_port, *http_ports = ports.decode().split()
    os.environ.update(ERL_EPMD_PORT=epmd_port, ERL_EPMD_ADDRESS="127.0.0.1")
    if not LONG:
        os.environ["MESH_WORKERS"] = "2"  # starting many workers would take most of the time
    with temporary_folder() as folder:
        os.chdir(folder)
        mesh("certificates", "127.0.0.1")
        nodes = [Node(letter, int(port)) for letter, port in zip(LETTERS, http_ports)]
        load = Load(nodes)
        try:
            for node in nodes:
                node.start(["--cookie", OLD, "--wait-for", str(PEERS)])
            for node in nodes:
                node.await_shards()
            load.start()
            load.check()
            change_cookie_and_tls(load, nodes)
            change_token(load, nodes)
            load.check()
            load.running = False
            load.join()
            check_late_refusal(nodes)
            check_secrecy(nodes)
            print(f"{load.calls} calls, none failed")
        except BaseException:
            for node in nodes:
                print(node.name, *node.log.read_text().splitlines()[-30:], sep="\n")
            raise
        finally:
            load.running = False
            for node in nodes:
                node.stop()


main()
