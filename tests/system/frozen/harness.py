"""Nodes, stores and an HTTP service, for the recipe of the frozen stores and for their test."""

import base64
import hmac
import json
import os
import shutil
import sqlite3
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

SUPPORT = Path(__file__).resolve().parents[2] / "support"
VECTORS = SUPPORT / "vectors/store"
PATIENCE_S = 100
TOKEN_KEY = b"0123456789abcdef0123456789abcdef"

Record = dict[str, Any]


def wait_until(condition: Callable[[], object], what: str) -> None:
    late = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < late, f"waited in vain for {what}"
        time.sleep(0.01)


def run(*command: str | Path, codes: tuple[int, ...] = (0,), stdin: str = "") -> str:
    """Returns the output of a command, which must exit with one of the codes."""
    done = subprocess.run(command, input=stdin, capture_output=True, encoding="utf-8", timeout=PATIENCE_S, check=False)
    assert done.returncode in codes, f"{command} exits with {done.returncode}: {done.stdout}{done.stderr}"
    return done.stdout


def parse_export(text: str) -> list[Record]:
    """Returns the records between the header and the end."""
    return [json.loads(line) for line in text.splitlines()][1:-1]


@dataclass(frozen=True)
class Row:
    """A row as a store has it. These are read only where no command shows them."""

    id: bytes
    part: int
    name: bytes
    value: bytes
    due_ms: int


class FileStore:
    def __init__(self, folder: Path) -> None:
        folder.mkdir(exist_ok=True)
        self.folder, self.address = folder, str(folder / "store.db")

    def copy_from(self, folder: Path) -> "FileStore":
        for file in folder.glob("store.db*"):
            if not file.name.endswith("-shm"):
                shutil.copyfile(file, self.folder / file.name)
        return self

    def query(self, statement: str) -> list[Any]:
        """Reads the main file, and leaves all files as they are."""
        with closing(sqlite3.connect(f"file:{self.address}?immutable=1", uri=True)) as database:
            return database.execute(statement).fetchall()

    def rows(self) -> list[Row]:
        return [Row(*row) for row in self.query("SELECT id, part, name, value, due FROM states WHERE part > 0")]


class Database:
    """A new database on the server that support/postgres.sh has started."""

    def __init__(self, name: str) -> None:
        self.name, self.programs = name, Path(os.environ["POSTGRES_BIN"])
        run(self.programs / "psql", "-X", os.environ["POSTGRES_URL"], "-c", f'CREATE DATABASE "{name}"')
        self.address = self.address_for("mesh")

    def address_for(self, role: str) -> str:
        return os.environ["POSTGRES_URL"].replace("/postgres?", f"/{self.name}?").replace("user=mesh", f"user={role}")

    def sql(self, script: str, role: str = "mesh") -> str:
        return run(self.programs / "psql", "-XqAt", "-v", "ON_ERROR_STOP=1", self.address_for(role), stdin=script)

    def dump(self, *flags: str) -> str:
        """Returns plain SQL without roles, and without the commands of psql that only its newer versions know."""
        text = run(self.programs / "pg_dump", "--no-owner", "--no-privileges", *flags, self.address)
        omitted = ("\\restrict", "\\unrestrict", "-- Dumped ")
        return "".join(line for line in text.splitlines(True) if not line.startswith(omitted))

    def rows(self) -> list[Row]:
        lines = self.sql("SELECT id, part, name, value, due FROM mesh_rows JOIN mesh_states USING(key)").splitlines()
        columns = [line.replace("\\x", "").split("|") for line in lines]
        return [Row(bytes.fromhex(i), int(p), bytes.fromhex(n), bytes.fromhex(v), int(d)) for i, p, n, v, d in columns]


Store = FileStore | Database


@dataclass(frozen=True)
class Request:
    method: str
    path: str
    headers: dict[str, str]
    body: bytes


@contextmanager
def bank(status_of: Callable[[str], int]) -> Iterator[tuple[list[str], list[Request]]]:
    """Runs the service "bank". Yields its flags for a node, and the list of its requests."""
    requests: list[Request] = []

    class Handler(BaseHTTPRequestHandler):
        def do_PUT(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"]))
            requests.append(Request(self.command, self.path, dict(self.headers), body))
            self.send_response_only(status_of(self.path))
            self.send_header("Content-Length", "5")
            self.end_headers()
            self.wfile.write(b"paid\n")

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield ["--service", f"bank,url=http://127.0.0.1:{server.server_port}"], requests
        finally:
            server.shutdown()


def token_of(subject: str) -> str:
    def encode(part: bytes) -> bytes:
        return base64.urlsafe_b64encode(part).rstrip(b"=")

    claims = {"sub": subject, "exp": 10**10, "topics": ["late:Keeper:*"]}
    signed = encode(b'{"alg":"HS256","typ":"JWT"}') + b"." + encode(json.dumps(claims).encode())
    return (signed + b"." + encode(hmac.digest(TOKEN_KEY, signed, "sha256"))).decode()


class Node:
    """A `mesh run`. As a context, it waits until the node is ready, and at the end stops it unless it has died."""

    def __init__(
        self,
        mesh: Path,
        folder: Path,
        name: str,
        flags: list[str],
        is_public: bool = False,
        environment: dict[str, str] | None = None,
    ) -> None:
        self.mesh, self.name, self.log = mesh, f"{name}@127.0.0.1", folder / f"{name}.log"
        self.port, self.public_port = map(int, run(SUPPORT / "free_ports.pl", "2", str(os.getpid())).split())
        command = [str(mesh), "run", "--name", self.name, "--cookie", "frozen", "--listen", "127.0.0.1", *flags]
        command += ["--http", f"127.0.0.1:{self.port}"]
        if is_public:
            key = folder / "token.key"
            key.touch(0o600)
            key.write_bytes(TOKEN_KEY)
            command += ["--public", f"127.0.0.1:{self.public_port}", "--public-module", "late:Keeper"]
            command += ["--jwt-key-file", str(key)]
        variables = os.environ | {"no_proxy": "127.0.0.1"} | (environment or {})
        with self.log.open("w") as log:
            self.child = subprocess.Popen(command, stdout=log, stderr=log, env=variables, cwd=folder)

    def __enter__(self) -> "Node":
        try:
            self.await_output("is ready")
        except BaseException as error:
            self.__exit__(type(error))
            raise
        return self

    def __exit__(self, error: type[BaseException] | None, *_: object) -> None:
        try:
            if error is None and self.child.poll() is None:
                self.child.terminate()
                assert self.child.wait(PATIENCE_S) == 0, self.output()
        finally:
            self.kill()
            if error is not None:
                print(f"--- {self.name}\n{self.output()}")

    def kill(self) -> None:
        self.child.kill()
        self.child.wait(PATIENCE_S)

    def output(self) -> str:
        return self.log.read_text(errors="replace")

    def await_output(self, text: str, count: int = 1) -> None:
        wait_until(lambda: self.output().count(text) >= count or self.child.poll() is not None, repr(text))
        assert self.child.poll() is None, "the node has ended"

    def request(self, path: str, body: Any = None, headers: dict[str, str] | None = None) -> tuple[int, Any]:
        """Returns the status and the JSON of the response. Without a body, it is a GET."""
        port = self.public_port if path.startswith("/request/") else self.port
        usual = {"Content-Type": "application/json", "Mesh-Timeout-Ms": "60000" if port == self.port else "10000"}
        with closing(HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)) as connection:
            method, text = ("GET", None) if body is None else ("POST", json.dumps(body))
            connection.request(method, path, text, usual | (headers or {}))
            response = connection.getresponse()
            return response.status, json.load(response)

    def call(self, process: str, message: Any, headers: dict[str, str] | None = None) -> Any:
        """Calls CAPABILITY/MODULE/ID, and returns the reply."""
        status, reply = self.request(f"/call/{process}", message, headers)
        assert status == 200, f"{process} answers {message} with {status} {reply}"
        return reply

    def ask(self, *command: str, codes: tuple[int, ...] = (0,)) -> str:
        return run(self.mesh, *command, "--cookie", "frozen", "--node", self.name, codes=codes)
