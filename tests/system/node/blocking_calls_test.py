"""The threads that keep a node alive make no system call that can wait for the outside (docs/internals/threads.md).

Two nodes use their features under call_watch. Then the folder of their certificates, tokens, secrets and zones hangs,
and they must still serve and stop. A new feature that touches files or names belongs into this test.

blocking_calls_test.py MESH CALL_WATCH MODULE    MODULE: roamer.c as a shared object
"""

import json
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from http.client import HTTPConnection, HTTPException
from pathlib import Path

sys.path.append(str(Path(__file__).parents[1]))
from evidence import temporary_folder

MESH, WATCH, MODULE = (str(Path(word).resolve()) for word in sys.argv[1:4])
FREE_PORTS = Path(__file__).resolve().parents[2] / "support/free_ports.pl"
PATIENCE_S, SKIPPED = 60, 77
TOKEN = "0123456789abcdef" * 2

# A thread inherits its creator's name, so one that may block needs its own.
VITAL_THREADS = {"mesh-worker", "mesh-watchdog", "mesh-http", "mesh-http-tick"}

# What they may touch. The log is a regular file here, so a pipe is one of an event loop.
HARMLESS_TARGETS = re.compile(r"socket:|anon_inode:|pipe:|/proc/|/sys/")

# A process reads a file store in place, as user code, whose thread the watchdog replaces. The store's cache decides
# whether that reaches the file. These are the numbers of pread64 on x86-64 and AArch64.
STORE_READ = re.compile(r"mesh-worker (17|67) .*/[ab]\.db")


def wait_until(condition: Callable[[], object]) -> None:
    late = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < late, "waited in vain"
        time.sleep(0.1)


class Node:
    def __init__(self, letter: str, ports: list[str], files: Path, flags: str) -> None:
        port, public = ports
        self.port, self.log, self.calls = int(port), Path(f"{letter}.log"), Path(f"{letter}.calls")
        flags += (
            f" --name {letter}@localhost --module {MODULE} --http 127.0.0.1:{port} --log-level debug --stuck-ms 100"
            f" --tls-cert {files}/localhost.pem --tls-key {files}/localhost.key --tls-ca {files}/ca.pem"
            f" --http-token-file {files}/token --public 127.0.0.1:{public} --jwt-key-file {files}/token"
            f" --public-module c:Roamer --secret token={files}/token"
            f" --service self,url=http://localhost:{port},bearer=token"
            f" --otlp http://localhost:{port} --otlp-one-in 1 --otlp-compression gzip"
        )
        with self.log.open("w") as log, self.calls.open("w") as calls:
            self.process = subprocess.Popen([WATCH, str(files), MESH, "run", *flags.split()], stdout=calls, stderr=log)

    def ask(self, path: str, body: str | None = None) -> tuple[int, str]:
        headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": "application/json", "Mesh-Timeout-Ms": "60000"}
        with suppress(OSError, HTTPException), closing(HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)) as c:
            c.request("GET" if body is None else "POST", path, body, headers)
            response = c.getresponse()
            return response.status, response.read().decode()
        return 0, ""

    def call(self, process: str, message: str | None) -> tuple[str, int]:
        status, text = self.ask(f"/call/c/Roamer/{process}", json.dumps(message))
        assert status == 200, text
        error, outcomes = json.loads(text)
        return error, outcomes

    def await_line(self, pattern: str) -> None:
        wait_until(lambda: re.search(pattern, self.log.read_text()))

    def blocking_calls(self) -> set[str]:
        calls = [(line, *line.split(" ", 2)) for line in set(self.calls.read_text().splitlines())]
        assert {"mesh-worker", "mesh-http"} <= {thread for _, thread, _, _ in calls}, "threads have been renamed"
        found = {line for line, thread, _, to in calls if thread in VITAL_THREADS and not HARMLESS_TARGETS.match(to)}
        return {line for line in found if not STORE_READ.fullmatch(line)}


def prepare(files: Path) -> None:
    files.mkdir()
    subprocess.run([MESH, "certificates", "localhost"], cwd=files, check=True, capture_output=True)
    (files / "token").touch(0o600)
    (files / "token").write_text(TOKEN + "\n")
    for zone in "Early", "Late":
        shutil.copy("/usr/share/zoneinfo/Europe/Berlin", files / zone)
    Path("hosts").write_text("'localhost'.\n")


def use_features(server: Node, client: Node, files: Path) -> None:
    for node in server, client:
        wait_until(lambda: "\nmesh_cluster_nodes 1\n" in node.ask("/metrics")[1] and node.ask("/health")[0] == 200)
        for path in "/live", "/stats", "/openapi.json", "/dashboard/", "/admin/findings":
            assert node.ask(path)[0] != 0
    wait_until(lambda: client.ask("/call/c/Roamer/x", "null")[0] == 200)
    assert client.call("x", "Early")[0] == "MESH_OK"
    wait_until(lambda: client.call("x", None)[1] == 2)
    with ThreadPoolExecutor() as pool:
        overrun = pool.submit(client.call, "slow", "overrun")
        server.await_line("handler is stuck")
        client.call("x", "release")
        overrun.result()
    tls = f"--tls-cert {files}/localhost.pem --tls-key {files}/localhost.key --tls-ca {files}/ca.pem"
    (files / "localhost.pem").touch()
    for command in "doctor", "ps", "stats", "reload", "store backup copy.db":
        words = f"{command} --node a@localhost {tls}".split()
        subprocess.run([MESH, *words], capture_output=True, timeout=PATIENCE_S, check=False)
    server.await_line("TLS certificates reloaded")


def hang_files(server: Node, client: Node, files: Path) -> None:
    (files / "hung").touch()
    assert client.call("late", "Late")[0] == "MESH_ESYSTEM"
    for subject in "cannot reload TLS certificates", "keeping the previous tokens", "keeping the previous keys":
        server.await_line(f"{subject}.*the file system does not answer")
    wait_until(lambda: client.call("x", "Early") and "keeping the last value of a secret" in server.log.read_text())
    assert server.ask("/health")[0] == 200


def main() -> None:
    if subprocess.run([WATCH, "none", MESH, "--version"], capture_output=True, check=False).returncode == SKIPPED:
        print("skipped: this system has no notifications of seccomp")
        sys.exit(SKIPPED)
    ports = subprocess.check_output([FREE_PORTS, "6", str(os.getpid())], text=True).split()
    with temporary_folder() as folder, ExitStack() as stack:
        os.chdir(folder)
        files = Path(folder, "files").resolve()
        prepare(files)
        os.environ.update(HOME=folder, MESH_COOKIE="cookie", TZDIR=str(files), ERL_EPMD_PORT=ports[0])
        epmd = subprocess.Popen([MESH, "epmd", "--port", ports[0]], stderr=subprocess.PIPE)
        stack.callback(epmd.kill)
        assert epmd.stderr is not None and epmd.stderr.readline()
        discovery = (
            "--connect a@localhost --local-epmd --erlang-hosts --erlang-hosts-file hosts --dns-poll "
            f"--dns-poll-query localhost --dns-poll-node-basename none --dns-poll-server 127.0.0.1:{ports[5]}"
        )
        server = Node("a", ports[1:3], files, "--capability c --store a.db --reloadable")
        stack.callback(server.process.kill)
        client = Node("b", ports[3:5], files, f"--store b.db {discovery}")
        stack.callback(client.process.kill)
        try:
            use_features(server, client, files)
            hang_files(server, client, files)
            for node in client, server:
                node.process.terminate()
                assert node.process.wait(PATIENCE_S) == 0
        except BaseException:
            print(server.log.read_text()[-4000:], client.log.read_text()[-4000:], sep="\n")
            raise
        finally:
            found = server.blocking_calls() | client.blocking_calls()
            assert not found, "thread, system call, target:\n" + "\n".join(sorted(found))


main()
