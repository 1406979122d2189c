"""A node whose standard output and error are a full pipe serves, stops on SIGTERM, and exits after a crash.

unread_log_test.py MESH MODULE    MODULE: unruly.c as a shared object
"""

import os
import resource
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection, HTTPException

MESH, MODULE = sys.argv[1:3]
PATIENCE_S = 60


class Node:
    def __init__(self, *flags: str) -> None:
        self.reader, writer = os.pipe()
        os.set_blocking(writer, False)
        with suppress(BlockingIOError):
            while True:
                os.write(writer, b"\n" * 4096)
        os.set_blocking(writer, True)
        with socket.create_server(("127.0.0.1", 0)) as probe:
            self.port = probe.getsockname()[1]
        command = [MESH, "run", "--module", MODULE, "--capability", "pit", "--http", f"127.0.0.1:{self.port}"]
        self.process = subprocess.Popen([*command, "--log-level", "debug", *flags], stdout=writer, stderr=writer)
        os.close(writer)

    def status(self, path: str, body: str | None = None) -> int:
        with suppress(OSError, HTTPException), closing(HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)) as c:
            c.request("GET" if body is None else "POST", path, body, {"Content-Type": "application/json"})
            return c.getresponse().status
        return 0

    def call(self, word: str) -> int:
        return self.status("/call/pit/Unruly/x", f'"{word}"')


@contextmanager
def healthy_node(*flags: str) -> Iterator[Node]:
    node = Node(*flags)
    try:
        late = time.monotonic() + PATIENCE_S
        while node.status("/health") != 200:
            assert time.monotonic() < late and node.process.poll() is None, "the node did not start"
            time.sleep(0.05)
        yield node
    finally:
        node.process.kill()
        node.process.wait()
        os.close(node.reader)


resource.setrlimit(resource.RLIMIT_CORE, (0, 0))

for log_format in "text", "json":
    with healthy_node("--log-format", log_format) as stopped:
        assert stopped.call("print") == 200
        stopped.process.terminate()
        assert stopped.process.wait(PATIENCE_S) == 0

with healthy_node() as crashed:
    crashed.call("abort")
    assert crashed.process.wait(PATIENCE_S) == -signal.SIGABRT

# The reader returns, and has missed nothing.
with healthy_node() as recovered, open(recovered.reader, closefd=False) as output:
    signal.alarm(PATIENCE_S)
    awaited = {"INFO node starting", "INFO settings", "is ready"}
    while awaited:
        line = output.readline()
        assert line, f"missing: {awaited}"
        awaited = {text for text in awaited if text not in line}
    recovered.process.terminate()
    assert "node stopped" in output.read()
