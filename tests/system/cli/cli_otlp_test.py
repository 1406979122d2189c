"""Tests how mesh run talks to a collector: retries, partial success, TLS, encodings, and OpenTelemetry's variables.

cli_otlp_test.py MESH MODULE    MODULE: tests/support/courier.c as a shared object

Each case has its own node and collector. They mostly wait, so they run at the same time.
"""

import os
import ssl
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from email.utils import formatdate
from pathlib import Path

from collector import PATIENCE_S, Collector, Response
from traced_node import SAMPLED, TRACE, UNSAMPLED, Node, wait_until

OTLP = "OTEL_EXPORTER_OTLP_"
PORTS: list[int] = []


@contextmanager
def started(flags: str, variables: dict[str, str]) -> Iterator[Node]:
    port = PORTS.pop()
    usual = ["--capability", "a", "--workers", "1"]
    with closing(Node(str(port), port, usual + flags.split(), {"OTEL_BSP_SCHEDULE_DELAY": "1"} | variables)) as node:
        node.await_ready()
        yield node
    assert "sesame" not in node.log_file.read_text()


def make_span(node: Node, process: str = "1") -> None:
    node.post(f"/call/a/Courier/{process}", None, SAMPLED)


def reasons(node: Node) -> list[str]:
    return [line["why"] for line in node.logged("span export failed")]


def transient_failures_are_retried() -> None:
    collector = Collector()
    with started(f"--otlp {collector.url}", {}) as node:
        for status in (429, 502, 503, 504, None):
            collector.script = [Response(status)]
            make_span(node)
            collector.take(1)
            failed, repeated = collector.requests[-2:]
            assert failed.body == repeated.body
            assert status is None or repeated.time - failed.time >= 0.25  # libcurl reconnects by itself
        node.await_metric("mesh_trace_spans_sent_total 5")
        node.await_metric("mesh_trace_spans_dropped_total 0")
        assert reasons(node)[:4] == ["status 429", "status 502", "status 503", "status 504"]
        assert node.logged("span export recovered")[0] == {"level": "info", "dropped": 0}


def retry_after_is_honored_in_both_forms() -> None:
    collector = Collector()
    with started(f"--otlp {collector.url}", {}) as node:
        collector.script = [Response(429, {"Retry-After": "2"})]
        make_span(node)
        collector.take(1)
        assert collector.requests[1].time - collector.requests[0].time >= 2
        date = int(time.time()) + 3
        collector.script = [Response(503, {"Retry-After": formatdate(date, usegmt=True)})]
        make_span(node)
        collector.take(1)
        assert collector.requests[3].time >= date
        node.await_metric("mesh_trace_retries_total 2")


def other_statuses_are_not_retried() -> None:
    collector = Collector()
    statuses = [301, 400, 401, 404, 408, 413, 500, 501]
    with started(f"--otlp {collector.url}", {}) as node:
        for count, status in enumerate(statuses, 1):
            collector.script = [Response(status, {"Retry-After": "3600", "Location": collector.url})]
            make_span(node)
            node.await_metric(f"mesh_trace_spans_dropped_total {count}")
        assert len(collector.requests) == len(statuses)
        assert reasons(node) == [f"status {status}" for status in statuses]


def a_partial_success_is_counted_and_logged() -> None:
    collector = Collector()
    with started(f"--otlp {collector.url} --otlp-header Key:sesame --otlp-header Tenant:a,b", {}) as node:
        collector.script = [
            Response(200, body=b'{"partialSuccess":{"rejectedSpans":"9","errorMessage":"sesame is over quota"}}'),
            Response(200, body=b'{"partialSuccess":{"errorMessage":"upgrade soon' + b" " * 100_000 + b'"}}'),
            Response(200, body=b'{"partialSuccess":{"errorMessage":"too long' + b" " * (2 << 20) + b'"}}'),
        ]
        make_span(node)
        node.await_metric("mesh_trace_spans_rejected_total 1")
        node.await_metric("mesh_trace_spans_dropped_total 1")
        make_span(node)
        node.await_metric("mesh_trace_spans_sent_total 1")
        make_span(node)
        node.await_metric("mesh_trace_spans_sent_total 2")
        assert [(r.headers["Key"], r.headers["Tenant"]) for r in collector.requests] == [("sesame", "a,b")] * 3
        rejection = {"level": "warn", "rejected": 1, "why": "****** is over quota"}
        assert node.logged("collector rejected spans") == [rejection]
        assert node.logged("collector accepted spans with a warning")[0]["why"].startswith("upgrade soon")


def a_silent_or_absent_collector_is_retried() -> None:
    collector = Collector()
    with started(f"--otlp {collector.url}", {OTLP + "TIMEOUT": "300", "OTEL_BSP_EXPORT_TIMEOUT": "0"}) as node:
        collector.script = [Response(None, delay_s=PATIENCE_S)]
        make_span(node)
        node.await_metric("mesh_trace_spans_sent_total 1")
        assert "Timeout" in reasons(node)[0]
        collector.close()
        make_span(node)
        wait_until(lambda: "connect to server" in reasons(node)[-1])
        collector = Collector(port=collector.server_port)
        node.await_metric("mesh_trace_spans_sent_total 2")
        assert collector.requests


def retries_are_bounded_and_do_not_delay_a_stop() -> None:
    collector = Collector()
    variables = {"OTEL_BSP_MAX_QUEUE_SIZE": "4", "OTEL_BSP_EXPORT_TIMEOUT": "0"}
    with started(f"--otlp {collector.url}", variables) as node:
        collector.script = [Response(503, {"Retry-After": "500"})]
        make_span(node)
        wait_until(lambda: reasons(node))
        for _ in range(9):
            make_span(node)
        node.await_metric("mesh_trace_spans_dropped_total 6")
        node.await_metric("mesh_trace_spans_waiting 4")
    assert len(collector.requests) == 1
    assert node.logged("stopping with spans not exported") == [{"level": "warn", "spans": 4}]


def variables_alone_configure_the_export() -> None:
    collector = Collector()
    variables = {
        OTLP + "ENDPOINT": f"{collector.url}/base?tenant=1",
        OTLP + "HEADERS": "Authorization=Bearer%20sesame,Empty=,sesame",
        OTLP + "PROTOCOL": "http/protobuf",
        OTLP + "COMPRESSION": "gzip",
        "OTEL_SERVICE_NAME": "shop",
        "OTEL_RESOURCE_ATTRIBUTES": "zone=a%2Cb",
        "OTEL_TRACES_SAMPLER": "always_on",
    }
    with started("", variables) as node:
        node.post("/cast/a/Courier/%C3%A4%FF", ":crash", UNSAMPLED)
        (span,) = collector.take(1)
        assert (span.service, span.zone, span.trace_id, span.process) == ("shop", "a,b", TRACE, "ä\\xff"), span
        assert span.error == ("MESH_ECRASHED", ":crash")
        (request,) = collector.requests
        assert request.path == "/base/v1/traces?tenant=1"
        names = ("Authorization", "Empty", "Content-Type", "Content-Encoding")
        assert [request.headers[name] for name in names] == ["Bearer sesame", "", "application/x-protobuf", "gzip"]
        collector.script = [Response(200, {"Content-Type": "application/x-protobuf"}, b"\x0a\x02\x08\x01")]
        node.post("/call/a/Courier/1", None, None)
        node.await_metric("mesh_trace_spans_rejected_total 1")
        (warning,) = node.logged("ignoring an OpenTelemetry variable")
        assert warning["variable"] == OTLP + "HEADERS" and warning["why"].startswith("entry 3 is left out")


def settings_precede_variables() -> None:
    collector = Collector()
    variables = {
        OTLP + "TRACES_ENDPOINT": collector.url,
        OTLP + "COMPRESSION": "gzip",
        OTLP + "PROTOCOL": "http/protobuf",
        "OTEL_SERVICE_NAME": "shop",
        "OTEL_TRACES_SAMPLER": "always_on",
    }
    flags = "--otlp-service mesh --otlp-one-in 0 --otlp-compression none --otlp-protocol http/json"
    with started(flags, variables) as node:
        node.post("/call/a/Courier/unsampled", None, None)
        make_span(node)
    assert [(span.service, span.process) for span in collector.take(1)] == [("mesh", "1")]
    assert collector.requests[0].path == "/" and collector.requests[0].body.startswith(b"{")


def make_certificate(name: str) -> None:
    command = (
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 "
        f"-subj /CN={name} -addext subjectAltName=IP:127.0.0.1 -keyout {name}.key -out {name}.pem"
    )
    subprocess.run(command.split(), check=True, capture_output=True)


def tls_has_a_private_ca_and_a_client_certificate() -> None:
    make_certificate("server")
    make_certificate("client")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("server.pem", "server.key")
    context.load_verify_locations("client.pem")
    context.verify_mode = ssl.CERT_REQUIRED
    collector = Collector(tls=context)
    flags = f"--otlp {collector.url} --otlp-cert client.pem --otlp-key client.key"
    with started(f"{flags} --otlp-ca server.pem", {}) as node:
        make_span(node)
        collector.take(1)
    with started(flags, {OTLP + "CERTIFICATE": "client.pem"}) as node:
        make_span(node)
        node.await_metric("mesh_trace_spans_dropped_total 1")
        node.await_metric("mesh_trace_retries_total 0")
        assert "certificate" in reasons(node)[0] and len(collector.requests) == 1


def check_config_shows_no_secret() -> None:
    Path("mesh.yml").write_text('otlp: http://127.0.0.1:1/x?key=sesame\notlp-header: ["A: sesame", "B: sesame, 2"]\n')
    twice = ["--otlp-header", "A: sesame"] * 2
    cases: list[tuple[list[str], int, str]] = [
        ([], 0, OTLP + "HEADERS: entry 1 is left out"),
        (["--json"], 0, "(not shown)"),
        (twice, 2, "given twice"),
        (["--otlp", "http://ann:sesame@127.0.0.1"], 2, "without credentials"),
        (["--otlp-key", "mesh.yml"], 2, "otlp-key: requires otlp-cert"),
    ]
    for flags, code, wanted in cases:
        command = [sys.argv[1], "check-config", "mesh.yml", *flags]
        done = subprocess.run(command, env=os.environ | {OTLP + "HEADERS": "sesame"}, capture_output=True, text=True)
        output = done.stdout + done.stderr
        assert done.returncode == code and wanted in output and "sesame" not in output, output


def main() -> None:
    cases: list[Callable[[], None]] = [
        retry_after_is_honored_in_both_forms,
        transient_failures_are_retried,
        other_statuses_are_not_retried,
        a_partial_success_is_counted_and_logged,
        a_silent_or_absent_collector_is_retried,
        retries_are_bounded_and_do_not_delay_a_stop,
        variables_alone_configure_the_export,
        settings_precede_variables,
        tls_has_a_private_ca_and_a_client_certificate,
        check_config_shows_no_secret,
    ]
    free_ports = str(Path(__file__).parents[2] / "support/free_ports.pl")
    PORTS.extend(map(int, subprocess.check_output([free_ports, "10", str(os.getpid())], text=True).split()))
    with tempfile.TemporaryDirectory() as folder, ThreadPoolExecutor(4) as pool:
        os.chdir(folder)
        os.environ.update(HOME=folder, no_proxy="127.0.0.1")
        for outcome in [pool.submit(case) for case in cases]:
            outcome.result()


if __name__ == "__main__":
    main()
