"""OTLP/HTTP JSON collector for tests. It validates every field that it receives, and rejects unknown fields."""

import json
import re
import threading
import time
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

PATIENCE_S = 100
BEGAN_NS = time.time_ns()
TYPES = {
    "service.name": "stringValue",
    "service.instance.id": "stringValue",
    "mesh.capability": "stringValue",
    "mesh.module": "stringValue",
    "mesh.id": "stringValue",
    "mesh.node": "stringValue",
    "mesh.wait_ns": "intValue",
    "mesh.started": "boolValue",
    "mesh.repeat": "boolValue",
    "error.type": "stringValue",
}


@dataclass
class Span:
    service: str
    node: str
    trace_id: str
    span_id: str
    parent_id: str | None
    name: str
    process: str
    start_ns: int
    started: bool
    error: tuple[str, str] | None


def fields(value: dict[str, Any], needed: str, optional: str = "") -> list[Any]:
    """The values of these keys, None for an optional one that is missing."""
    keys = needed.split() + optional.split()
    assert set(needed.split()) <= set(value) <= set(keys), value
    return [value.get(key) for key in keys]


def read_number(text: str) -> int:
    assert re.fullmatch("0|[1-9][0-9]*", text), text
    return int(text)


def read_id(text: str, digits: int) -> str:
    assert re.fullmatch("[0-9a-f]" * digits, text) and int(text, 16) != 0, text
    return text


def read_attributes(pairs: list[dict[str, Any]]) -> dict[str, Any]:
    found: dict[str, Any] = {}
    for pair in pairs:
        key, value = fields(pair, "key value")
        assert key not in found, key
        (found[key],) = fields(value, TYPES[key])
        assert isinstance(found[key], bool if TYPES[key] == "boolValue" else str), pair
    return found


def read_error(kind: str | None, status: dict[str, Any] | None) -> tuple[str, str] | None:
    if kind is None or status is None:
        assert kind is None and status is None, (kind, status)
        return None
    code, message = fields(status, "code message")
    assert code == 2, status
    return kind, message


def read_span(span: dict[str, Any], service: str, instance: str) -> Span:
    trace_id, span_id, name, kind, start, end, attributes, parent_id, status = fields(
        span, "traceId spanId name kind startTimeUnixNano endTimeUnixNano attributes", "parentSpanId status"
    )
    capability, module, process, node, wait, started, _, error = fields(
        read_attributes(attributes),
        "mesh.capability mesh.module mesh.id mesh.node mesh.wait_ns",
        "mesh.started mesh.repeat error.type",
    )
    verb, subject = name.split(" ", 1)
    assert kind == {"call": 2, "cast": 5, "post": 5}[verb], span
    assert subject == f"{capability}/{module}" and node == instance, span
    assert BEGAN_NS <= read_number(start) <= read_number(end) <= time.time_ns(), span
    assert read_number(wait) <= time.time_ns() - BEGAN_NS, span
    return Span(
        service=service,
        node=node,
        trace_id=read_id(trace_id, 32),
        span_id=read_id(span_id, 16),
        parent_id=None if parent_id is None else read_id(parent_id, 16),
        name=name,
        process=process,
        start_ns=int(start),
        started=bool(started),
        error=read_error(error, status),
    )


def read_batch(body: bytes, agent: str) -> list[Span]:
    ((of_resource,),) = fields(json.loads(body.decode("utf-8")), "resourceSpans")
    resource, (of_scope,) = fields(of_resource, "resource scopeSpans")
    (attributes,) = fields(resource, "attributes")
    service, instance = fields(read_attributes(attributes), "service.name service.instance.id")
    scope, spans = fields(of_scope, "scope spans")
    assert "/".join(fields(scope, "name version")) == agent and re.fullmatch(r"mesh/\d+\.\d+\.\d+", agent), scope
    assert 1 <= len(spans) <= 512
    return [read_span(span, service, instance) for span in spans]


class Collector(ThreadingHTTPServer):
    """Listens on loopback from the start. It answers with `status`, and keeps spans only while that is 200."""

    def __init__(self, key: str) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.key = key
        self.status = 200
        self.spans: list[Span] = []
        self.faults: list[Exception] = []
        self.changed = threading.Condition()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def take(self, count: int) -> list[Span]:
        """Waits for exactly so many spans, and gives them in the order in which they began."""
        with self.changed:
            self.changed.wait_for(lambda: self.faults or len(self.spans) >= count, PATIENCE_S)
            spans, self.spans = self.spans, []
        if self.faults:
            raise self.faults[0]
        assert len({span.span_id for span in spans}) == len(spans) == count, spans
        return sorted(spans, key=lambda span: span.start_ns)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Collector

    def read_request(self) -> list[Span]:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        assert self.path == "/v1/traces", self.path
        assert self.headers["Content-Type"] == "application/json" and self.headers["Key"] == self.server.key
        return read_batch(body, self.headers["User-Agent"])

    def do_POST(self) -> None:
        with self.server.changed:
            status = self.server.status
            try:
                spans = self.read_request()
                self.server.spans += spans if status == 200 else []
            except (AssertionError, KeyError, TypeError, ValueError) as fault:
                self.server.faults.append(fault)
            self.server.changed.notify_all()
        self.send_response_only(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", "2")
        self.end_headers()
        self.wfile.write(b"{}")
