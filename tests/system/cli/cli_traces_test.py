"""Tests mesh run --otlp and --log-format json: sends HTTP requests to two nodes and checks the spans and log lines.

cli_traces_test.py MESH MODULE    MODULE: tests/support/courier.c as a shared object
"""

import os
import subprocess
import sys
from contextlib import ExitStack, closing
from pathlib import Path

from collector import Collector, Response
from traced_node import PARENT, SAMPLED, TRACE, UNSAMPLED, Node, wait_until

sys.path.append(str(Path(__file__).parents[1]))
from evidence import temporary_folder


def member(name: str, port: str, flags: str) -> Node:
    """A node with one capability, which has its name."""
    usual = (
        f"--name {name}@127.0.0.1 --cookie mesh --listen 127.0.0.1 --capability {name},shards=8 "
        "--connect a@127.0.0.1 --connect b@127.0.0.1 --wait-for 1"
    )
    return Node(name, int(port), f"{usual} {flags}".split(), {"MESH_OTLP_HEADER": "Key: open, sesame"})


def a_trace_goes_through_both_nodes(a: Node, collector: Collector) -> None:
    last = [":cast", "b", "Courier", "4", [":gen_call", "a@127.0.0.1", "", "5", None]]
    way = [":call", "b", "Keeper", "2", [":post", "a", "Keeper", "3", last]]
    a.post("/call/a/Courier/5", ":register", None)
    answer = a.post("/call/a/Courier/1", way, SAMPLED)
    spans = collector.take(5)
    assert [(s.name, s.process, s.node, s.service) for s in spans] == [
        ("call a/Courier", "1", "a@127.0.0.1", "mesh"),
        ("call b/Keeper", "2", "b@127.0.0.1", 'the "shop"'),
        ("post a/Keeper", "3", "a@127.0.0.1", "mesh"),
        ("cast b/Courier", "4", "b@127.0.0.1", 'the "shop"'),
        ("call a/Courier", "5", "a@127.0.0.1", "mesh"),
    ], spans
    assert [s.parent_id for s in spans] == [PARENT] + [s.span_id for s in spans[:-1]]
    assert all(s.trace_id == TRACE and s.started == (s.process != "5") and s.error is None for s in spans)
    assert answer == f"00-{TRACE}-{spans[0].span_id}-01"


def a_crash_is_in_its_span_and_in_the_log(a: Node, b: Node, collector: Collector) -> None:
    a.post("/cast/b/Courier/%22%5C%0A%00%C3%A4%FF", ":crash", SAMPLED)
    (span,) = collector.take(1)
    assert span.error == ("MESH_ECRASHED", ":crash") and span.process == '"\\\n\0ä\\xff', span
    about = {"module": "Courier", "capability": "b", "id": span.process, "reason": ":crash", "method": "crash"}
    assert b.logged("process crashed") == [{"level": "warn", "trace_id": TRACE, "span_id": span.span_id} | about]


def the_client_decides_and_else_the_node(a: Node, b: Node, collector: Collector) -> None:
    assert b.post("/call/b/Courier/4", ":log", UNSAMPLED) == UNSAMPLED
    assert a.post("/call/b/Courier/4", ":log", None) == ""
    line = {"level": "info", "at": "4"}
    assert b.logged("a parcel came") == [line | {"trace_id": TRACE, "span_id": PARENT}, line]
    answers = [b.post("/call/b/Courier/4", None, header) for header in (None, SAMPLED + "0")]
    spans = collector.take(2)
    assert answers == [f"00-{s.trace_id}-{s.span_id}-01" for s in spans]
    assert len({TRACE} | {s.trace_id for s in spans}) == 3
    assert all(s.parent_id is None and not s.started for s in spans)


def rejected_spans_are_counted_and_the_rest_is_flushed_at_exit(a: Node, collector: Collector) -> None:
    a.await_metric("mesh_trace_spans_sent_total 3")
    collector.script = [Response(400), Response(415)]
    failures = []
    for why in ("status 400", "status 415; try --otlp-protocol http/protobuf, without compression"):
        a.post("/call/a/Courier/1", None, SAMPLED)
        failures.append({"level": "warn", "why": why})
        wait_until(lambda: a.logged("span export failed") == failures)
    a.await_metric("mesh_trace_spans_dropped_total 2")
    a.await_metric("mesh_trace_spans_waiting 0")
    a.post("/call/a/Courier/" + "x" * 1000, None, SAMPLED)
    a.close()
    assert collector.take(1)[0].process == "x" * 128
    assert a.logged("span export recovered") == [{"level": "info", "dropped": 2}]


def main(stack: ExitStack) -> None:
    free_ports = str(Path(__file__).parents[2] / "support/free_ports.pl")
    epmd, port_a, port_b = subprocess.check_output([free_ports, "3", str(os.getpid())], text=True).split()
    os.chdir(stack.enter_context(temporary_folder()))
    os.environ.update(ERL_EPMD_PORT=epmd, ERL_EPMD_ADDRESS="127.0.0.1", HOME=os.getcwd(), no_proxy="127.0.0.1")
    collector = Collector()
    Path("b.yml").write_text(f'otlp: {collector.url}/v1/traces\notlp-one-in: 1\notlp-service: the "shop"\n')
    a = stack.enter_context(closing(member("a", port_a, f"--otlp {collector.url} --otlp-one-in 0")))
    b = stack.enter_context(closing(member("b", port_b, "--config b.yml")))
    a.await_ready()
    b.await_ready()
    wait_until(lambda: a.post("/call/b/Courier/0", None, None) == "")
    wait_until(lambda: b.post("/call/a/Courier/0", None, UNSAMPLED) == UNSAMPLED)
    a_trace_goes_through_both_nodes(a, collector)
    a_crash_is_in_its_span_and_in_the_log(a, b, collector)
    the_client_decides_and_else_the_node(a, b, collector)
    rejected_spans_are_counted_and_the_rest_is_flushed_at_exit(a, collector)
    requests = {(r.path, r.headers["Content-Type"], r.headers["Key"]) for r in collector.requests}
    assert requests == {("/v1/traces", "application/json", "open, sesame")}


if __name__ == "__main__":
    with ExitStack() as cleanup:
        main(cleanup)
