"""Sends the same JSON to a typed route, a socket and a public request, and compares what the methods receive.

cli_arguments_test.py MESH READER BEACON    reader.cpp and beacon.c, as shared objects
"""

import json
import os
import re
import socket
import struct
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).parents[1]))
from evidence import temporary_folder

MESH, READER, BEACON = (str(Path(word).resolve()) for word in sys.argv[1:4])
FREE_PORTS = Path(__file__).resolve().parents[2] / "support/free_ports.pl"
EPMD, LOCAL, PRIVATE, PUBLIC = map(int, subprocess.check_output([FREE_PORTS, "4", str(os.getpid())]).split())
PATIENCE_S = 100
TEXT, MASKED, LONG = 0x81, 0x80, 126
children: list["subprocess.Popen[bytes]"] = []

# For each field of a sample: JSON that fits it, and the term that the method prints.
FIELDS: dict[str, list[tuple[Any, str]]] = {
    "wide": [("-9007199254740993", "-9007199254740993"), (3.0, "3")],
    "huge": [(str(2**64 - 1), str(2**64 - 1))],
    "tiny": [(255.0, "255")],
    "single": [(2, "2.0"), (0.5, "0.5")],
    "maybe": [(None, "nil"), ("", '""')],
    "boxed": [({"qty": True}, "%{qty: true}")],
    "pinned": [([7, 2000], "{7, {2, :second}}")],
    "choice": [(["integer", 1.0], "{:integer, 1}"), ([2, "5"], "{2, 5}"), (7, "{:integer, 7}")],
    "two": [([1.0, 2], "[1, 2]")],
    "unique": [(["b", "a"], '["a", "b"]')],
    "waits": [([6e4, [2, "hour"]], "[{1, :minute}, {120, :minute}]")],
    "places": [({"a": [1.0, 2]}, '%{"a" => {1, 2}}')],
    "by_number": [({"-1": "open", "2.0": "paid"}, "%{-1 => :open, 2 => :paid}")],
    "by_pair": [({'["paid",true]': 1}, "%{{:paid, true} => 1}")],
    "fine": [(0.001, "{1, :microsecond}"), ([3, [1, 2]], "{1500000, :microsecond}")],
    "real": [(250, "{0.25, :second}")],
    "when": [(1.5, "{1500000, :nanosecond}")],
    "nested": [({"children": [{"state": "paid"}]}, "%{children: [%{children: [], state: :paid}], state: :open}")],
    "anything": [({"value": ":a"}, '%{"value" => ":a"}')],
}
ODD = [True, -1, 2**63, 1e30, "x", "12", [], {}, ["a", "a"], [1, "week"], {"1": "open", "1.0": "open"}]


def wait_until(condition: Callable[[], object]) -> None:
    late = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < late, "waited in vain"
        time.sleep(0.05)


def start(name: str, ready: str, *words: str) -> None:
    with open(name, "w") as out:
        children.append(subprocess.Popen([MESH, *words], stdout=out, stderr=out))
    wait_until(lambda: re.search(ready, Path(name).read_text()))


def post(port: int, path: str, body: Any, key: str = "") -> tuple[int, Any]:
    """Repeats a request for which the catalog came too late, as on a busy machine."""
    headers = {"Content-Type": "application/json", **({"Idempotency-Key": key} if key else {})}
    late = time.monotonic() + PATIENCE_S
    while True:
        with closing(HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)) as connection:
            connection.request("POST", path, json.dumps(body), headers)
            response = connection.getresponse()
            if response.status != 503 or time.monotonic() > late:
                return response.status, json.load(response)


class Routes:
    """The three routes to a method. Each returns whether it was accepted, and the result or the problem."""

    def __init__(self, private: str, public: str) -> None:
        self.private, self.public = private, public
        self.socket = socket.create_connection(("127.0.0.1", PRIVATE), PATIENCE_S)
        self.input = self.socket.makefile("rb")
        self.socket.sendall(
            b"GET /socket/websocket?vsn=2.0.0 HTTP/1.1\r\nHost: localhost\r\n"
            b"Upgrade: websocket\r\nConnection: Upgrade\r\n"
            b"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
        )
        while self.input.readline().strip():
            pass
        assert self.push("phx_join", {"value": 1.0})[0]

    def push(self, method: str, body: Any) -> tuple[bool, Any]:
        text = json.dumps(["1", "1", f"app:{self.public}:a", method, body]).encode().ljust(LONG)
        self.socket.sendall(struct.pack(">BBHI", TEXT, MASKED | LONG, len(text), 0) + text)
        while True:
            kind, length = self.input.read(2)
            frame = self.input.read(struct.unpack(">H", self.input.read(2))[0] if length == LONG else length)
            if kind == TEXT and json.loads(frame)[3] == "phx_reply":
                reply = json.loads(frame)[4]
                return (True, reply["response"]) if reply["status"] == "ok" else (False, reply["response"]["detail"])

    def request(self, method: str, body: Any) -> tuple[bool, Any]:
        status, answer = post(PUBLIC, f"/request/app/{self.public}/a/{method}", body)
        assert status in (200, 400), answer
        return (True, answer) if status == 200 else (False, answer["reason"]["detail"])

    def call(self, method: str, body: Any) -> tuple[bool, Any]:
        status, answer = post(PRIVATE, f"/call/app/{self.private}/a/{method}", body)
        assert status in (200, 400), answer
        return (True, answer) if status == 200 else (False, answer["message"])

    def agree(self, method: str, body: Any, accepts: bool | None = None, text: str = "") -> None:
        outcomes = [route(method, body) for route in (self.call, self.push, self.request)]
        for accepted, answer in outcomes:
            assert accepted == (outcomes[0][0] if accepts is None else accepts), (method, body, outcomes)
            assert text in answer and (not accepted or answer == outcomes[0][1]), (method, body, outcomes)


def test_types(routes: Routes) -> None:
    values = ODD + [value for cases in FIELDS.values() for value, _ in cases if "LONG_TESTS" in os.environ]
    for field, cases in FIELDS.items():
        for value, term in cases:
            routes.agree("all", {field: value}, True, f"{field}: {term}")
            routes.agree("all", {"value": {field: value}}, True, f"{field}: {term}")
        for value in values:
            routes.agree("all", {field: value})
    routes.agree("all", {"wide": "1", "tiny": 3.5}, False, "argument 1.tiny: expected an integer from 0 to 255")
    routes.agree("all", {"unique": ["a", "a"]}, False, "argument 1.unique[1]: duplicate element")


def test_objects(routes: Routes) -> None:
    falsy = [("flag", False, "false"), ("number", 0, "0"), ("text", "", '""'), ("maybe", None, "nil")]
    for method, value, term in [*falsy, ("several", [1.0, False], "{1, false, nil}")]:
        routes.agree(method, value, True, term)
        routes.agree(method, {"value": value}, True, term)
        routes.agree(method, {}, False, "phoenix.js turns false")
        routes.agree(method, {"value": value, "more": 1}, False, 'send {"value": ')
        routes.agree(method, {"value": {"value": value}}, False)
    routes.agree("box", {"value": "7"}, True, "%{value: 7}")
    routes.agree("box", {"value": "x"}, False, "argument 1.value: expected an integer")
    routes.agree("box", {}, True, "%{value: 0}")
    routes.agree("counts", {"value": 1.0}, True, '%{"value" => 1}')
    routes.agree("counts", {"value": {"a": 1}}, True, '%{"a" => 1}')
    routes.agree("turn", 90, True, "90")
    assert routes.push("turn", {"value": 0}) == routes.request("turn", {"value": 0}) == (True, "0")


def test_clients_create_no_atoms(routes: Routes) -> None:
    assert "name: :new" in routes.call("all", {"name": "new"})[1]
    for route in routes.push, routes.request:
        assert "cannot create an atom" in route("all", {"name": "new"})[1]
    routes.agree("all", {"tiny": 1.0, "nested": {"new": ":x"}}, True, '"new" => ":x"')


def test_field_tables(routes: Routes) -> None:
    for floor, route in enumerate((routes.call, routes.push, routes.request)):
        place = {"room": "hall", "floor": float(floor), "colour": "blue", "note": None, "marks": [1.0]}
        assert route("move", place)[0] and routes.call("where", {}) == (True, place)
    routes.agree("move", {"value": {"floor": 1}}, True)
    routes.agree("move", {"floor": 1.5}, False, "argument 1.floor: expected an integer")
    for field in place:
        for value in ODD:
            routes.agree("move", {field: value})


def test_statuses() -> None:
    for method in "deny", "deny_later":
        assert post(PUBLIC, f"/request/app/Public/a/{method}", 403)[0] == 403
        for port in LOCAL, PRIVATE:
            assert post(port, f"/call/app/Private/a/{method}", 200)[0] == 400
            for key in "", f"{method}{port}", f"{method}{port}":
                status, answer = post(port, f"/call/app/Private/a/{method}", 403, key)
                assert (status, answer["error"], answer["reason"]) == (403, "HTTP_REFUSED", "no"), (key, answer)
                untyped = post(port, "/call/app/Private/a", {"$tuple": [f":{method}", 403]}, key)
                assert untyped == (200, [":error", "no"]), (key, untyped)


def test_warnings() -> None:
    """The node has stopped, so its log is complete."""
    warned = re.findall(r"is not an object\W+(event|reply)\W+(\w+)", Path("m.log").read_text())
    replies = ["all", "box", "counts", "flag", "join", "maybe", "move", "number", "several", "text", "turn"]
    assert sorted(warned) == [("event", "bare"), *(("reply", name) for name in replies)], warned


def start_nodes() -> None:
    """m has the modules, and checks them as `mesh dev` does. g is only a gateway."""
    nodes = {
        "m": f"--http 127.0.0.1:{LOCAL} --store m.db --capability app --check-handlers --reloadable",
        "g": f"--http 127.0.0.1:{PRIVATE} --public 127.0.0.1:{PUBLIC} --connect m@127.0.0.1 --wait-for 1"
        " --public-module app:Public=anonymous --public-module app:Beacon=anonymous --socket-rate 100000",
    }
    start("epmd.log", ".", "epmd")
    for name, flags in nodes.items():
        modules = ["--module", READER, "--module", BEACON] if name == "m" else []
        start(f"{name}.log", "is ready", "run", f"--name={name}@127.0.0.1", "--spin-us=0", *flags.split(), *modules)
    wait_until(lambda: post(PRIVATE, "/call/app/Private/a/flag", True)[0] == 200)


def main() -> None:
    os.environ.update(ERL_EPMD_PORT=str(EPMD), ERL_EPMD_ADDRESS="127.0.0.1", MESH_COOKIE="secret")
    with temporary_folder() as folder:
        os.chdir(folder)
        try:
            start_nodes()
            for test in test_types, test_objects, test_clients_create_no_atoms:
                test(Routes("Private", "Public"))
            test_field_tables(Routes("Beacon", "Beacon"))
            test_statuses()
            for node in reversed(children[1:]):
                node.terminate()
                assert node.wait(PATIENCE_S) == 0
            test_warnings()
        finally:
            for child in children:
                child.kill()
                child.wait()


main()
