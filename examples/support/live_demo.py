"""The common part of the demos with a page: a supervised node, and a web server that stands in for your application.

The web server serves the page and signs tokens. It asks for no password, so anybody who reaches it can take any name.
The messages do not pass through it: the page opens its WebSocket to the node's public port.
"""
import argparse
import base64
import hmac
import json
import os
import secrets
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

TOKEN_LIFE_S = 3600
MAX_NAME_CHARS = 32
EXAMPLES = Path(__file__).resolve().parent.parent


@dataclass
class Demo:
    name: str  # of the folder in examples/, and of the capability
    module: str
    introduction: str
    kill_shows: str  # completes "To see …: kill -9"
    store: str
    flags: list[str] = field(default_factory=list)  # further flags of the node
    about: dict[str, object] = field(default_factory=dict)  # further members of the reply to a login


def sign(claims: dict[str, object], secret: str) -> str:
    """Returns a JSON Web Token, signed with HS256."""

    def encode(data: bytes) -> bytes:
        return base64.urlsafe_b64encode(data).rstrip(b"=")

    signed = b".".join(encode(json.dumps(part).encode()) for part in ({"alg": "HS256", "typ": "JWT"}, claims))
    return (signed + b"." + encode(hmac.digest(secret.encode(), signed, "sha256"))).decode()


class Site(SimpleHTTPRequestHandler):
    """Serves POST /login?name=NAME, and the files of the demo's page/. Those that it lacks are the chat's."""

    timeout = 30

    def __init__(self, demo: Demo, secret: str, public_port: int, *args: Any) -> None:
        self.demo, self.secret, self.public_port = demo, secret, public_port
        super().__init__(*args)

    def translate_path(self, path: str) -> str:
        for name in self.demo.name, "chat":
            self.directory = str(EXAMPLES / name / "page")
            if os.path.exists(file := super().translate_path(path)):
                break
        return file

    def do_POST(self) -> None:
        url = urlsplit(self.path)
        name = parse_qs(url.query).get("name", [""])[0]
        if url.path != "/login" or not 0 < len(name) <= MAX_NAME_CHARS or "\0" in name:
            self.send_error(400, f"Expected /login?name=NAME, with 1 to {MAX_NAME_CHARS} characters")
            return
        topics = [f"{self.demo.name}:{self.demo.module}:*"]
        token = sign({"sub": name, "topics": topics, "exp": int(time.time()) + TOKEN_LIFE_S}, self.secret)
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps({"token": token, "port": self.public_port, **self.demo.about}).encode())

    def log_message(self, format: str, *args: Any) -> None:
        pass


def free_port(host: str, preferred: int) -> int:
    try:
        probe = socket.create_server((host, preferred))
    except OSError:
        probe = socket.create_server((host, 0))
    with probe:
        return int(probe.getsockname()[1])


def supervise(demo: Demo, command: list[str], address: str) -> int:
    """Runs the node, and restarts it whenever it is killed. Returns its exit code otherwise."""
    greeting = f"\n{demo.introduction}\n\nThe {demo.name} is at {address}\nOpen it in two tabs. Ctrl-C ends the demo.\n"
    while True:
        with subprocess.Popen(command, stdout=subprocess.PIPE, start_new_session=True) as node:
            try:
                if node.stdout and node.stdout.readline():  # the node is ready
                    print(f"{greeting}To see {demo.kill_shows}: kill -9 {node.pid}", flush=True)
                    greeting = ""
                if node.wait() != -signal.SIGKILL:
                    return node.returncode
            finally:
                node.terminate()
                node.wait()
        print("The node was killed, and restarts in a second with its saved state.", flush=True)
        time.sleep(1)


def argument_parser(description: str) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--mesh", default="mesh", help="the mesh program")
    parser.add_argument("--module", required=True, help="the example as a shared object")
    parser.add_argument("--data", type=Path, required=True, help="folder for the store and the key of the tokens")
    parser.add_argument("--host", default="127.0.0.1", help="IPv4 address at which browsers reach this machine")
    parser.add_argument("--port", type=int, default=8000, help="preferred port of the page")
    parser.add_argument("--public-port", type=int, default=4000, help="preferred public port of the node")
    return parser


def run(demo: Demo, args: argparse.Namespace) -> int:
    if args.host == "0.0.0.0":
        sys.exit("demo.py: --host: expected one address, since it is part of the page's origin")
    args.data.mkdir(parents=True, exist_ok=True)
    key = args.data / "jwt.key"
    if not key.exists():
        key.touch(0o600)
        key.write_text(secrets.token_hex(32))
    public_port = free_port(args.host, args.public_port)
    port = free_port(args.host, args.port)
    site = ThreadingHTTPServer((args.host, port), partial(Site, demo, key.read_text().strip(), public_port))
    threading.Thread(target=site.serve_forever, daemon=True).start()

    command = [args.mesh, "run", "--module", args.module, "--capability", demo.name, *demo.flags]
    command += ["--store", str(args.data / demo.store), "--jwt-key-file", str(key)]
    command += ["--public", f"{args.host}:{public_port}", "--public-module", f"{demo.name}:{demo.module}"]
    command += ["--public-origin", f"http://{args.host}:{port}", "--public-origin", f"http://localhost:{port}"]
    return supervise(demo, command, f"http://{args.host}:{port}/")


def launch(main: Callable[[], int]) -> None:
    """Runs main until it returns or a signal asks to end, and exits."""
    for ending in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        signal.signal(ending, lambda *_: sys.exit(0))
    try:
        sys.exit(main())
    except OSError as error:
        sys.exit(f"demo.py: {error}")
