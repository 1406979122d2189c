"""Tests typed routes, plain JSON, /openapi.json and `mesh describe`, through a node that has no module itself.

cli_typed_test.py MESH MIRROR BEACON BEACON_NEXT    mirror.cpp, and both versions of beacon.c, as shared objects
"""

import json
import os
import signal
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

MESH, MIRROR, BEACON, BEACON_NEXT = (str(Path(word).resolve()) for word in sys.argv[1:5])
FREE_PORTS = Path(__file__).resolve().parents[2] / "support/free_ports.pl"
EPMD_PORT, PORT = subprocess.check_output([FREE_PORTS, "2", str(os.getpid())]).decode().split()
PATIENCE_S = 100
ADA, ECHO = "/call/shop/Mirror/ada/", "/call/shop/Mirror/ada/echo"
children: list["subprocess.Popen[bytes]"] = []


def wait_until(condition: Callable[[], object]) -> None:
    late = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < late, "waited in vain"
        time.sleep(0.05)


def start(name: str, *flags: str) -> "subprocess.Popen[bytes]":
    log = Path(f"{name}.log")
    with log.open("w") as out:
        command = [MESH, "run", "--name", f"{name}@127.0.0.1", "--spin-us", "0", *flags]
        children.append(subprocess.Popen(command, stdout=out, stderr=out))
    wait_until(lambda: "is ready" in log.read_text())
    return children[-1]


def describe(*words: str, code: int = 0) -> str:
    done = subprocess.run([MESH, "describe", *words], capture_output=True, timeout=PATIENCE_S, check=False)
    assert done.returncode == code, done.stderr
    return (done.stdout if code == 0 else done.stderr).decode()


def request(path: str, body: Any = None, key: str = "") -> tuple[int, Any]:
    headers = {"Content-Type": "application/json", "Mesh-Timeout-Ms": f"{PATIENCE_S}000"}
    headers.update({"Idempotency-Key": key} if key else {})
    with closing(HTTPConnection("127.0.0.1", int(PORT), timeout=2 * PATIENCE_S)) as connection:
        text = None if body is None else json.dumps(body)
        connection.request("GET" if path == "/openapi.json" else "POST", path, text, headers)
        response = connection.getresponse()
        return response.status, json.load(response)


def ask(path: str, body: Any = None, key: str = "") -> tuple[int, Any]:
    """Repeats a request for which a node was too slow, as on a busy machine."""
    answers: list[tuple[int, Any]] = []

    def is_answered() -> bool:
        answers.append(request(path, body, key))
        return answers[-1][0] != 503

    wait_until(is_answered)
    return answers[-1]


def returns(path: str, body: Any, result: Any, key: str = "") -> None:
    answer = ask(path, body, key)
    assert answer == (200, result), (path, body, answer)


def fails(path: str, body: Any, status: int, error: str, text: str = "") -> Any:
    got, answer = ask(path, body)
    assert (got, answer["error"]) == (status, error) and text in answer["message"], (path, body, got, answer)
    return answer.get("reason")


def test_methods() -> None:
    tea = {"sku": ':) "größe" $term \0', "qty": 2, "price": 3.5}
    returns(ADA + "add", tea, 1)
    returns(ADA + "add", {"sku": "jam", "price": 2}, 2, key="k")
    returns(ADA + "add", {"price": 2, "sku": "jam"}, 2, key="k")
    assert ask(ADA + "add", {"sku": "ham"}, key="k")[0] == 422
    empty: Any
    for empty in (None, [], {}):
        returns(ADA + "list", empty, [tea, {"sku": "jam", "qty": 1, "price": 2.0}])
    assert ask("/cast/shop/Mirror/ada/clear") == (202, {"sent": True})
    returns(ADA + "list", None, [])
    returns(ADA + "clear", None, None)
    for arguments in (["a", "b"], ["ab", None], ["ab"], "ab"):
        returns(ADA + "join", arguments, "ab")
    returns(ADA + "later", [7, 8], ["error", 7])
    assert fails(ADA + "add", {"qty": 0}, 400, "HTTP_REFUSED") == ":nothing to add"
    assert fails(ADA + "later", [], 500, "MESH_ECRASHED")[0] == "cpp_exception"


def test_types() -> None:
    tree = {"state": "paid", "children": [{"state": "open", "children": [], "later": [":x"]}]}
    item = {"sku": "", "qty": 1, "price": 1}
    same: dict[str, list[Any]] = {
        "wide": [-(2**63), 2**63 - 1],
        "huge": [2**64 - 1],
        "tiny": [255],
        "single": [0.5],
        "name": ["ok", ":ok"],
        "maybe": [None, "", "nil"],
        "boxed": [None, {"qty": True}],
        "pinned": [[7, 2000], ["duration", 60000]],
        "choice": [["item", item], ["integer", 1], [2, 5], ["none", None], ["duration", 2000]],
        "two": [[1, 2]],
        "unique": [["a", "b"]],
        "waits": [[60000, -120000]],
        "places": [{"$tuple": [1, 2], ":k" * 200: [3, 4]}],
        "by_number": [{"-1": "open", "2": "paid"}],
        "by_pair": [{'["paid",true]': 1}],
        "fine": [1500, 0.001],
        "real": [0.25],
        "when": [1700000000123],
        "nested": [tree],
        "anything": [{"$term": [":a", 1.5, None]}],
    }
    for field, values in same.items():
        for value in values:
            status, answer = ask(ECHO, {field: value})
            assert status == 200 and answer[field] == value, (field, value, answer)
    answer = ask(ECHO, {"huge": str(2**64 - 1), "wide": str(-(2**53) - 1), "tiny": 3.0})[1]
    assert (answer["huge"], answer["wide"], answer["tiny"]) == (2**64 - 1, -(2**53) - 1, 3), answer


def test_wrong_arguments() -> None:
    wrong: list[tuple[str, Any, str]] = [
        ("add", {"qty": 1.5}, "argument 1.qty: expected an integer from -2147483648 to 2147483647, got 1.5"),
        ("add", {"qyt": 1}, 'argument 1: unknown field "qyt"'),
        ("add", {"ü" * 500: 1}, 'unknown field "üü'),
        ("add", None, "argument 1: expected an object, got null"),
        ("list", [1], "expected no arguments, got [1]"),
        ("join", ["a", "b", "c"], "expected an array of 1 to 2 arguments"),
        ("join", ["a", 1], "argument 2: expected a string, got 1"),
        ("echo", {"tiny": 256}, ".tiny: expected an integer from 0 to 255"),
        ("echo", {"huge": 2**64}, ".huge: expected an integer"),
        ("echo", {"wide": "x"}, ".wide: expected an integer"),
        ("echo", {"name": "n" * 256}, ".name: expected at most 255 characters"),
        ("echo", {"pinned": [0, 1000]}, '.pinned[0]: expected one of 7, "duration"'),
        ("echo", {"choice": ["cash", 1]}, '.choice[0]: expected one of "item", "integer", 2, "none"'),
        ("echo", {"two": [1]}, ".two: expected 2 elements"),
        ("echo", {"waits": [0, 30]}, ".waits[1]: expected a multiple of 60000 milliseconds, got 30"),
        ("echo", {"when": 1e30}, ".when: the number of milliseconds is out of range"),
        ("echo", {"by_number": {"x": "open"}}, '.by_number["x"]: expected an integer'),
        ("echo", {"nested": {"children": [{"state": 1}]}}, '.children[0].state: expected one of "open", "paid", got 1'),
    ]
    for method, body, text in wrong:
        for verb in ("call", "cast"):
            fails(f"/{verb}/shop/Mirror/ada/{method}", body, 400, "HTTP_ARGUMENT", text)
    fails(ECHO, {"unique": ["a", "a"]}, 400, "HTTP_ARGUMENT", "unique[1]: duplicate element")  # found by the process
    deep: dict[str, Any] = {"state": 1}
    for _ in range(200):
        deep = {"children": [deep]}
    fails(ECHO, {"nested": deep}, 400, "HTTP_ARGUMENT", "[0].state: expected one of")


def test_paths() -> None:
    for verb in ("call", "cast"):
        fails(f"/{verb}/shop/Mirror/ada/ad", None, 404, "HTTP_PATH", "no such method")
        fails(f"/{verb}/shop/Lobby/a/greet", "hello", 404, "HTTP_PATH", "only live clients")
    fails("/call/shop/Printer/a/b", None, 404, "HTTP_PATH", "%2F")
    fails("/call/shop/Crowd/a/m", None, 404, "HTTP_PATH", "cannot be described")
    returns("/call/shop/Crowd/a", ":m", [":ok", "::m"])
    fails(ADA + "add/more", None, 404, "HTTP_PATH")
    fails("/call/shop/Other/a/b", None, 404, "MESH_ENOMODULE")
    fails("/call/other/Mirror/a/list", None, 404, "MESH_ENOCAPABILITY")
    returns("/call/shop/Mirror/x%2Flist/add", {}, 1)
    returns("/call/shop/Mirror/x%2Flist", ["add", {}], 2)
    returns("/call/shop/Mirror/x/list", None, [])


def test_plain_json() -> None:
    body = {"$term": ":tada: party"}
    returns("/call/shop/Printer/a?x=1&json=plain", body, ["ok", '%{"$term" => ":tada: party"}'])
    returns("/call/shop/Printer/a?json=plainly", {"k": ":v"}, [":ok", "%{k: :v}"])
    returns("/call/shop/Mirror/p?json=plain", ["add", {"sku": "a", "qty": 1}], 1, key="k")
    returns("/call/shop/Mirror/p?json=plain", ["add", {"qty": 1, "sku": "a"}], 1, key="k")


def test_c_module() -> None:
    place = {"room": "hall", "floor": -3, "colour": "blue", "note": None, "marks": [1, 2]}
    returns("/call/shop/Beacon/b/move", place, "ok")
    returns("/call/shop/Beacon/b/where", None, place)
    fails("/call/shop/Beacon/b/move", {"room": "12345678"}, 400, "HTTP_ARGUMENT", ".room: expected at most 7 bytes")
    fails("/call/shop/Beacon/b/move", {"marks": [1, 2, 3]}, 400, "HTTP_ARGUMENT", "at most 2 elements")
    fails("/call/shop/Beacon/b/move", {"lit": True}, 400, "HTTP_ARGUMENT", 'unknown field "lit"')

    returns("/call/shop/Beacon/g/move", {**place, "room": "wrapped"}, "ok")
    returns("/call/shop/Beacon/g/where", None, {**place, "room": "wrapped"})
    for room, reason in ("unknown", "error"), ("locked", ["error", "door", "locked", 2]):
        returns("/call/shop/Beacon/g/move", {"room": room}, "ok")
        assert fails("/call/shop/Beacon/g/where", None, 400, "HTTP_REFUSED") == reason


def test_second_version() -> "subprocess.Popen[bytes]":
    node = start("n", "--module", BEACON_NEXT, "--capability", "next", "--connect", "g@127.0.0.1", "--wait-for", "1")
    wait_until(lambda: request("/call/next/Beacon/b/move", {"lit": True}) == (200, "ok"))
    assert fails("/call/next/Beacon/b/a%20%22b%22%2F%C3%BC", None, 403, "HTTP_REFUSED") == "forbidden"
    return node


def test_openapi() -> None:
    document = ask("/openapi.json")[1]
    paths, schemas = document["paths"], document["components"]["schemas"]
    assert len(paths) == 2 * (6 + 2 + 3) and "/cast/next/Beacon/{id}/a%20%22b%22%2F%C3%BC" in paths, list(paths)
    assert len({path["post"]["operationId"] for path in paths.values()}) == len(paths)
    add = paths["/call/shop/Mirror/{id}/add"]["post"]
    assert add["requestBody"]["content"]["application/json"]["schema"]["$ref"].endswith("/Mirror.item.input")
    assert schemas["Mirror.item"]["required"] == ["sku", "qty", "price"]
    assert "required" not in schemas["Mirror.item.input"]
    assert schemas["Mirror.item-n2"]["properties"] == {"qty": {"type": "boolean"}}
    assert schemas["Mirror.tree"]["properties"]["children"]["items"]["$ref"].endswith("/Mirror.tree")
    assert {"lit" in schemas[f"{name}.state"]["properties"] for name in ("Beacon", "Beacon-v2")} == {True, False}
    assert sorted(tag["name"] for tag in document["tags"]) == ["Beacon", "Crowd", "Lobby", "Mirror", "Printer"]
    assert not any("Lobby" in path for path in paths), list(paths)
    for text in json.dumps(document).split('"#/components/schemas/')[1:]:
        assert text.split('"')[0] in schemas, text[:80]


def test_describe() -> None:
    lines = describe("--node", "g@127.0.0.1").splitlines()
    for line in (
        "module Mirror, durable, capabilities: shop",
        "  field items: list<item>",
        "  method list(): list<item>, const",
        "  method join(string, optional<string>): string",
        "  method later(list<int32>): tuple<atom, int32>",
        "  method greet(string): string, for live clients",
        "  struct item {sku: string, qty: int32, price: float}",
        "  enum colour {red, blue}",
        "  field floor: int16",
        "  not described: it has more than 2048 types and methods",
    ):
        assert line in lines, (line, lines)
    assert {"module Printer, capabilities: shop next", "module Printer, capabilities: next shop"} & set(lines), lines
    assert sum(line.startswith("module Beacon") for line in lines) == 2, lines
    assert "/call/{capability}/Mirror/{id}/add" in json.loads(describe(MIRROR, "--json"))["paths"]
    fails("/call/shop/Crowd/c/any", None, 404, "HTTP_PATH", "more than 2048 types")
    with closing(HTTPConnection("127.0.0.1", int(PORT), timeout=PATIENCE_S)) as connection:
        connection.request("GET", "/metrics")
        counted = connection.getresponse().read().split(b'mesh_catalog_limit_reached_total{limit="module_size"} ')[1]
        assert int(counted.split()[0]) > 0
    assert "missing.so" in describe("missing.so", code=1)
    assert not list(Path().glob("mesh-*")), "a temporary folder was left"


def test_silent_node(node: "subprocess.Popen[bytes]") -> None:
    node.send_signal(signal.SIGSTOP)
    status, answer = request("/openapi.json")
    assert (status, answer["error"]) == (503, "HTTP_CATALOG"), answer
    returns(ADA + "join", "served", "served")


def main() -> None:
    os.environ.update(ERL_EPMD_PORT=EPMD_PORT, ERL_EPMD_ADDRESS="127.0.0.1", MESH_COOKIE="secret")
    with temporary_folder() as folder:
        os.chdir(folder)
        os.environ["TMPDIR"] = folder
        try:
            with open("epmd.log", "w") as log:
                children.append(subprocess.Popen([MESH, "epmd"], stdout=log, stderr=log))
            wait_until(lambda: Path("epmd.log").read_text())
            start("m", "--module", MIRROR, "--module", BEACON, "--store", "m.db", "--capability", "shop")
            gateway = start("g", "--http", f"127.0.0.1:{PORT}", "--connect", "m@127.0.0.1", "--wait-for", "1")
            wait_until(lambda: request(ADA + "list") == (200, []))
            for test in (test_methods, test_types, test_wrong_arguments, test_paths, test_plain_json, test_c_module):
                test()
            second = test_second_version()
            test_openapi()
            test_describe()
            if "LONG_TESTS" in os.environ:  # it waits for a timeout
                test_silent_node(second)
            second.kill()
            gateway.terminate()
            assert gateway.wait(PATIENCE_S) == 0, Path("g.log").read_text()
        finally:
            for child in children:
                child.kill()
                child.wait()


main()
