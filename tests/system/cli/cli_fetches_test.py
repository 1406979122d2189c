"""Tests the spans of a saved fetch across a restart, and the commands that show, edit and transfer it.

cli_fetches_test.py MESH MODULE    MODULE: tests/system/modules/payer.c as a shared object
"""

import json
import os
import subprocess
import sys
import threading
from contextlib import ExitStack, closing
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any
from urllib.request import urlopen

from collector import PATIENCE_S, Collector, Span
from traced_node import PARENT, SAMPLED, TRACE, Node, wait_until

sys.path.append(str(Path(__file__).parents[1]))
from evidence import temporary_folder

SECRET = "s3cr3t-value"
statuses = [503, 200]
received: list[tuple[str, str]] = []


class Bank(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        assert self.path == "/private/ada" and self.headers["Authorization"] == f"Bearer {SECRET}"
        received.append((self.headers["traceparent"], self.headers["Idempotency-Key"]))
        self.send_response_only(statuses.pop(0))
        self.end_headers()


def mesh(command: str, code: int = 0) -> str:
    words = [sys.argv[1], *command.split()]
    done = subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    assert done.returncode == code, done
    return done.stdout + done.stderr if code != 0 else done.stdout


def rows(command: str) -> Any:
    return json.loads(mesh(f"{command} --json"))


def the_first_attempt_fails(node: Node, collector: Collector) -> Span:
    assert node.post("/call/shop/Payer/ada", ":pay", SAMPLED) == [0, 0]
    call, attempt = collector.take(2)
    assert (call.name, call.parent_id) == ("call shop/Payer", PARENT)
    assert (attempt.name, attempt.process) == ("POST bank", "ada")
    assert (attempt.trace_id, attempt.parent_id) == (TRACE, call.span_id)
    assert attempt.http == (503, None) and attempt.error == ("503", "status 503"), attempt
    assert received[0][0] == f"00-{TRACE}-{attempt.span_id}-01"
    wait_until(lambda: "status 503" in mesh("letters --node a@127.0.0.1 --kind fetch"))
    with urlopen(f"http://127.0.0.1:{node.port}/admin/vitals", timeout=PATIENCE_S) as vitals:
        (failing,) = json.load(vitals)["nodes"][0]["value"]["fetches"]
    assert failing.items() >= {"server": "bank", "module": "Payer", "why": "status 503", "streak": 1}.items()
    return call


def the_commands_show_it() -> None:
    fetch = {"fetch": "pay", "method": "POST", "server": "bank", "status": "waiting", "reason": "status 503"}
    assert rows("show shop Payer ada --store a.db")[0]["fetches"] == [fetch | {"attempts": 1}]
    assert mesh("show shop Payer ada --store a.db").split()[-7:] == "pay POST bank waiting status 503 1".split()
    assert [(r["kind"], r["name"], r["attempts"]) for r in rows("letters --store a.db")] == [("fetch", "pay", 1)]


def records(store: str) -> list[str]:
    return [line for line in mesh(f"export --store {store}").splitlines() if '"id":"ada"' in line]


def an_import_restores_it_with_its_anchor() -> None:
    state, anchor, fetch = records("a.db")
    assert json.loads(anchor)["kind"] == "anchor" and SECRET not in fetch
    assert json.loads(fetch).items() >= {"kind": "fetch", "url": "/private/ada", "body": "900", "attempts": 1}.items()
    Path("bad.jsonl").write_text(f"{state}\n{json.dumps(json.loads(fetch) | {'trace': 'x'})}\n")
    assert '"trace"' in mesh("import bad.jsonl --edited --store bad.db", 1)
    Path("ada.jsonl").write_text(f"{state}\n{fetch}\n")
    for store in "forgotten.db", "dropped.db":
        mesh(f"import ada.jsonl --edited --store {store}")
        assert records(store) == [state, anchor, fetch]


def it_is_deleted_without_a_node() -> None:
    mesh("forget shop Payer ada --store forgotten.db")
    assert rows("letters shop Payer ada pay --drop --store dropped.db")[0]["result"] == "deleted"
    for store in "forgotten.db", "dropped.db":
        assert rows(f"letters --store {store}") == [] and len(records(store)) <= 1


def the_trace_continues_after_a_restart(collector: Collector, call: Span) -> None:
    attempt, outcome = collector.take(2)
    assert (attempt.name, attempt.http, attempt.error) == ("POST bank", (200, 1), None), attempt
    assert (outcome.name, outcome.error) == ("fetched shop/Payer", None), outcome
    assert all((s.trace_id, s.parent_id) == (TRACE, call.span_id) for s in (attempt, outcome))
    assert received[1:] == [(f"00-{TRACE}-{attempt.span_id}-01", received[0][1])]
    assert not any(word.encode() in r.body for r in collector.requests for word in ("private", SECRET))


def main(stack: ExitStack) -> None:
    free_ports = str(Path(__file__).parents[2] / "support/free_ports.pl")
    epmd, port = subprocess.check_output([free_ports, "2", str(os.getpid())], text=True).split()
    os.chdir(stack.enter_context(temporary_folder()))
    os.environ.update(ERL_EPMD_PORT=epmd, ERL_EPMD_ADDRESS="127.0.0.1", HOME=os.getcwd(), no_proxy="127.0.0.1")
    os.environ.update(MESH_COOKIE="mesh", OTEL_BSP_SCHEDULE_DELAY="10")
    collector, bank = Collector(), HTTPServer(("127.0.0.1", 0), Bank)
    threading.Thread(target=bank.serve_forever, daemon=True).start()
    Path("key").write_text(SECRET)
    flags = (
        f"--name a@127.0.0.1 --listen 127.0.0.1 --capability shop,shards=8 --otlp {collector.url} --otlp-one-in 0 "
        f"--secret key=key --service bank,url=http://127.0.0.1:{bank.server_port},bearer=key"
    ).split()
    with closing(Node("a", int(port), flags, {})) as node:
        node.await_ready()
        call = the_first_attempt_fails(node, collector)
    the_commands_show_it()
    an_import_restores_it_with_its_anchor()
    it_is_deleted_without_a_node()
    assert rows("letters --retry --store a.db")[0]["result"] == "retried"
    with closing(Node("a", int(port), flags, {})) as node:
        node.await_ready()
        the_trace_continues_after_a_restart(collector, call)
        assert node.post("/call/shop/Payer/ada", ":count", None) == [1, 0]
    assert collector.spans == []


if __name__ == "__main__":
    with ExitStack() as cleanup:
        main(cleanup)
