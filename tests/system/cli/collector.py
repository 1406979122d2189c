"""OTLP/HTTP collector for tests. It validates every field that it receives, and rejects unknown fields."""

import gzip
import json
import re
import socket
import ssl
import threading
import time
from contextlib import suppress
from dataclasses import dataclass, field
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import protobuf

PATIENCE_S = 100
BEGAN_NS = time.time_ns()
TYPES = {
    "service.name": "stringValue",
    "service.instance.id": "stringValue",
    "zone": "stringValue",
    "mesh.capability": "stringValue",
    "mesh.module": "stringValue",
    "mesh.id": "stringValue",
    "mesh.node": "stringValue",
    "mesh.wait_ns": "intValue",
    "mesh.started": "boolValue",
    "mesh.repeat": "boolValue",
    "error.type": "stringValue",
    "http.request.method": "stringValue",
    "peer.service": "stringValue",
    "http.response.status_code": "intValue",
    "http.request.resend_count": "intValue",
}


@dataclass
class Span:
    service: str
    zone: str | None
    node: str
    trace_id: str
    span_id: str
    parent_id: str | None
    name: str
    process: str
    start_ns: int
    started: bool
    error: tuple[str, str] | None
    http: tuple[int | None, int | None]  # the status and the count of resends of a fetch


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


def read_span(span: dict[str, Any], service: str, instance: str, zone: str | None) -> Span:
    trace_id, span_id, name, kind, start, end, attributes, parent_id, status = fields(
        span, "traceId spanId name kind startTimeUnixNano endTimeUnixNano attributes", "parentSpanId status"
    )
    capability, module, process, node, wait, started, _, error, method, peer, code, resends = fields(
        read_attributes(attributes),
        "mesh.capability mesh.module mesh.id mesh.node mesh.wait_ns",
        "mesh.started mesh.repeat error.type "
        "http.request.method peer.service http.response.status_code http.request.resend_count",
    )
    verb, subject = name.split(" ", 1)
    if method is None:
        assert kind == {"call": 2, "cast": 5, "post": 5, "fetched": 5}[verb], span
        assert subject == f"{capability}/{module}" and peer is None and code is None and resends is None, span
    else:
        assert kind == 3 and (verb, subject) == (method, peer), span
    assert node == instance, span
    assert BEGAN_NS <= read_number(start) <= read_number(end) <= time.time_ns(), span
    assert read_number(wait) <= time.time_ns() - BEGAN_NS, span
    return Span(
        service=service,
        zone=zone,
        node=node,
        trace_id=read_id(trace_id, 32),
        span_id=read_id(span_id, 16),
        parent_id=None if parent_id is None else read_id(parent_id, 16),
        name=name,
        process=process,
        start_ns=int(start),
        started=bool(started),
        error=read_error(error, status),
        http=(None if code is None else read_number(code), None if resends is None else read_number(resends)),
    )


@dataclass
class Request:
    time: float
    path: str
    headers: Message
    body: bytes


@dataclass
class Response:
    status: int | None  # None: the connection is closed instead
    headers: dict[str, str] = field(default_factory=dict)
    body: bytes = b""
    delay_s: float = 0


def read_batch(request: Request) -> list[Span]:
    body = gzip.decompress(request.body) if request.headers["Content-Encoding"] == "gzip" else request.body
    is_binary = {"application/x-protobuf": True, "application/json": False}[request.headers["Content-Type"]]
    ((of_resource,),) = fields(protobuf.decode(body) if is_binary else json.loads(body.decode()), "resourceSpans")
    resource, (of_scope,) = fields(of_resource, "resource scopeSpans")
    (attributes,) = fields(resource, "attributes")
    service, instance, zone = fields(read_attributes(attributes), "service.name service.instance.id", "zone")
    scope, spans = fields(of_scope, "scope spans")
    name, version = fields(scope, "name version")
    assert name == "mesh" and re.fullmatch(r"\d+\.\d+\.\d+", version), scope
    assert request.headers["User-Agent"] == f"mesh/{version} OTel-OTLP-Exporter-C/{version}"
    assert 1 <= len(spans) <= 512
    return [read_span(span, service, instance, zone) for span in spans]


class Collector(ThreadingHTTPServer):
    """Listens on loopback from the start. It gives the responses in `script`, and then accepts and keeps spans."""

    def __init__(self, port: int = 0, tls: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", port), Handler)
        if tls is not None:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"http{'s' if tls else ''}://127.0.0.1:{self.server_port}"
        self.script: list[Response] = []
        self.requests: list[Request] = []
        self.connections: list[socket.socket] = []
        self.spans: list[Span] = []
        self.faults: list[Exception] = []
        self.changed = threading.Condition()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def close(self) -> None:
        self.shutdown()
        self.socket.close()
        for connection in self.connections:
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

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

    def record(self, request: Request) -> Response:
        with self.server.changed:
            self.server.requests.append(request)
            self.server.connections.append(self.connection)
            try:
                spans = read_batch(request)
                self.server.spans += [] if self.server.script else spans
            except (AssertionError, KeyError, TypeError, ValueError, OSError, StopIteration) as fault:
                self.server.faults.append(fault)
            self.server.changed.notify_all()
            return self.server.script.pop(0) if self.server.script else Response(200)

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        response = self.record(Request(time.time(), self.path, self.headers, body))
        time.sleep(response.delay_s)
        if response.status is None:
            self.close_connection = True
            return
        self.send_response_only(response.status)
        for name, value in (response.headers | {"Content-Length": str(len(response.body))}).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(response.body)

    def handle(self) -> None:
        with suppress(ConnectionError):  # a node does not read a long response to its end
            super().handle()
