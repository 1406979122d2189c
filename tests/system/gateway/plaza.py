"""A node with the module of plaza.c on its public port, and clients for it. The subject "" is anonymous."""

import base64
import hmac
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from functools import cache
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).parents[1]))
from evidence import temporary_folder

FREE_PORTS = Path(__file__).resolve().parents[2] / "support/free_ports.pl"
PUBLIC, PRIVATE, PROXY = map(int, subprocess.check_output([FREE_PORTS, "3", str(os.getpid())]).split())
SOURCES = Path(__file__).resolve().parents[3]
SECRET = b"0123456789abcdef0123456789abcdef"
PATIENCE_S = 100
NEVER_MS = 3600000
cleanup = ExitStack()
running: list[int] = []  # the pid of the node


def record_recovery(limit: str) -> None:
    with open(os.environ.get("MESH_TEST_SIGNALS") or os.devnull, "a", encoding="utf-8") as signals:
        signals.write(f"recovery\t{limit}\n")


def wait_until(condition: Callable[[], object]) -> None:
    late = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < late, "waited in vain"
        time.sleep(0.005)


@contextmanager
def node(mesh: str, module: str, settings: dict[str, int], files: int = 0) -> Iterator[Path]:
    """Runs a node, and yields its log. Its clients are closed at the end. `files` limits its descriptors."""
    with temporary_folder() as folder:
        log, key = Path(folder, "log"), Path(folder, "key")
        key.touch(0o600)
        key.write_bytes(SECRET + b"\n")
        command = [mesh, "run", "--module", module, "--capability", "town", "--jwt-key-file", str(key)]
        command += ["--http", f"127.0.0.1:{PRIVATE}", "--public", f"127.0.0.1:{PUBLIC}"]
        command += ["--public-module", "town:Plaza=anonymous"]
        standard = {"spin_us": 0, "public_timeout_ms": NEVER_MS, "socket_handshake_ms": NEVER_MS}
        for name, value in (standard | settings).items():
            command += ["--" + name.replace("_", "-"), str(value)]
        if files:
            command = ["sh", "-c", f'ulimit -n {files} && exec "$@"', "sh", *command]
        with log.open("w") as out, subprocess.Popen(command, stdout=out, stderr=out) as child:
            running[:] = [child.pid]
            try:
                wait_until(lambda: "is ready" in log.read_text() or child.poll() is not None)
                with cleanup:
                    yield log
                call("release")
                child.terminate()
                assert child.wait(PATIENCE_S) == 0
            finally:
                child.kill()
                print(log.read_text())


@contextmanager
def frozen() -> Iterator[None]:
    """Stops the node, which afterwards finds all new input at once."""
    os.kill(running[0], signal.SIGSTOP)
    os.waitpid(running[0], os.WUNTRACED)
    yield
    os.kill(running[0], signal.SIGCONT)


def start_proxy() -> bool:
    """Runs the shipped nginx configuration without TLS until the node ends, with the node as both of its servers."""
    nginx = shutil.which("nginx", path=f"{os.environ['PATH']}:/usr/sbin:{SOURCES}/build/tools/usr/sbin")
    if nginx is None:
        return False
    folder = cleanup.enter_context(temporary_folder())
    site = (SOURCES / "deploy/nginx/public.conf").read_text().replace("# server 10.0.0.2", "server 127.0.0.1")
    site = site.replace(":4000", f":{PUBLIC}").replace("listen 443 ssl;", f"listen 127.0.0.1:{PROXY};")
    site = site.replace("ssl_certificate", "# ssl_certificate")
    paths = "".join(f"{what}_temp_path {what};" for what in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    Path(folder, "conf").write_text(
        f"pid pid; daemon off; error_log stderr; events {{}} http {{ access_log off; {paths} {site} }}"
    )
    cleanup.callback(cleanup.enter_context(subprocess.Popen([nginx, "-p", folder, "-c", "conf"])).terminate)
    wait_until(Path(folder, "pid").exists)
    return True


def ask_privately(path: str, body: str | None = None) -> str:
    headers = {"Content-Type": "application/json", "Mesh-Timeout-Ms": str(NEVER_MS)}
    with closing(HTTPConnection("127.0.0.1", PRIVATE, timeout=PATIENCE_S)) as connection:
        connection.request("GET" if body is None else "POST", path, body, headers)
        return connection.getresponse().read().decode()


def call(message: str) -> Any:
    return json.loads(ask_privately("/call/town/Plaza/main", json.dumps(message)))


def metric(name: str) -> int:
    lines = ask_privately("/metrics").splitlines()
    return sum(int(line.split()[-1]) for line in lines if line.startswith(f"mesh_{name} "))


@cache
def token(subject: str) -> str:
    def encode(data: bytes) -> bytes:
        return base64.urlsafe_b64encode(data).rstrip(b"=")

    claims = {"sub": subject, "exp": int(time.time()) + 3600}
    signed = encode(b'{"alg":"HS256"}') + b"." + encode(json.dumps(claims).encode())
    return (signed + b"." + encode(hmac.digest(SECRET, signed, "sha256"))).decode()


class Client:
    """One connection to the public port. The kernel buffers little of the responses to a narrow one."""

    def __init__(self, subject: str, is_narrow: bool = False, port: int = PUBLIC) -> None:
        self.room, self.body = "main", b""
        self.socket = socket.socket()
        self.socket.settimeout(PATIENCE_S)
        if is_narrow:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1024)
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 536)
        self.socket.connect(("127.0.0.1", port))
        self.input = self.socket.makefile("rb")
        self.headers = "Host: a\r\n" + (f"Authorization: Bearer {token(subject)}\r\n" if subject else "")
        cleanup.callback(self.close)

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def send(self, text: str) -> "Client":
        self.socket.sendall(text.encode())
        return self

    def head(self, name: str, length: int, more: str = "") -> str:
        """Returns the head of a request. A header in `more` takes precedence."""
        return (
            f"POST /request/town/Plaza/{self.room}/{name} HTTP/1.1\r\n{more}{self.headers}"
            f"Mesh-Timeout-Ms: {NEVER_MS}\r\nContent-Type: application/json\r\nContent-Length: {length}\r\n\r\n"
        )

    def post(self, name: str, body: str = "", more: str = "") -> "Client":
        return self.send(self.head(name, len(body), more) + body)

    def status(self) -> int:
        """Reads a response."""
        status, length = int(self.input.readline().split()[1]), 0
        while line := self.input.readline().strip():
            length = int(line.split()[1]) if line.startswith(b"Content-Length:") else length
        self.body = self.input.read(length)
        return status

    def upgrade(self, more: str = "") -> int:
        return self.send(
            f"GET /socket/websocket?vsn=2.0.0 HTTP/1.1\r\n{more}{self.headers}Connection: Upgrade\r\n"
            "Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
        ).status()

    def push(self, event: str, payload: Any = None, address: str = "town:Plaza:main") -> "Client":
        data = json.dumps(["1", "1", address, event, {} if payload is None else payload]).encode()
        size = bytes([0x80 + len(data)]) if len(data) < 126 else b"\xfe" + len(data).to_bytes(2, "big")
        self.socket.sendall(b"\x81" + size + bytes(4) + data)
        return self

    def reply(self) -> str:
        """Reads up to the next reply, and returns "ok", the reason of its refusal, or "closed"."""
        while (head := self.input.read(2)) and head[0] != 0x88:
            size = head[1] if head[1] < 126 else int.from_bytes(self.input.read(2 if head[1] == 126 else 8), "big")
            data = self.input.read(size)
            if head[0] == 0x81 and (message := json.loads(data))[3] == "phx_reply":
                return "ok" if message[4]["status"] == "ok" else str(message[4]["response"]["reason"])
        return "closed"
