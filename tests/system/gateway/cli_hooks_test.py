"""Tests the hooks of `mesh run` and `mesh dev`, with the module of webhook.c: cli_hooks_test.py MESH WEBHOOK PLAZA"""

import hmac
import json
import os
import shutil
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from http.client import HTTPConnection, HTTPResponse
from pathlib import Path

from plaza import NEVER_MS, PATIENCE_S, PRIVATE, PUBLIC, metric, record_recovery, wait_until

sys.path.append(str(Path(__file__).parents[1]))
from evidence import temporary_folder

MESH, WEBHOOK, PLAZA = (str(Path(path).resolve()) for path in sys.argv[1:4])
PAY = "/hooks/pay/{id}=billing:Webhook:{id}"
FIXED = "/hooks/main=billing:Webhook:main"
HTTP = ["--http", f"127.0.0.1:{PRIVATE}"]
PORTS = [*HTTP, "--public", f"127.0.0.1:{PUBLIC}"]
MODULE = ["--module", WEBHOOK, "--capability", "billing", "--spin-us", "0"]
MIB = 1 << 20


@contextmanager
def running(words: list[str], ready: str = "is ready", **variables: str) -> Iterator[Path]:
    """Runs a command in a new folder, and yields its log."""
    with temporary_folder() as folder:
        log = Path(folder, "log")
        shutil.copy(WEBHOOK, Path(folder, "billing.so"))
        Path(folder, "mesh.yml").write_text(f'public-hooks:\n  - {PAY}\n  - "{FIXED}"\n')
        command, env = [MESH, *words], os.environ | variables
        with log.open("w") as out, subprocess.Popen(command, stdout=out, stderr=out, cwd=folder, env=env) as child:
            try:
                wait_until(lambda: ready in log.read_text() or child.poll() is not None)
                yield log
                child.terminate()
                assert child.wait(PATIENCE_S) == 0
            finally:
                child.kill()
                print(log.read_text())


def ask(
    path: str, body: bytes = b"", headers: dict[str, str] | None = None, method: str = "POST", port: int = PUBLIC
) -> tuple[HTTPResponse, bytes]:
    with closing(HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)) as connection:
        connection.request(method, path, body, headers or {})
        response = connection.getresponse()
        return response, response.read()


def exchange(request: bytes) -> bytes:
    """Sends bytes, and returns all that comes back until the server closes."""
    with socket.create_connection(("127.0.0.1", PUBLIC), PATIENCE_S) as s, s.makefile("rb") as received:
        s.sendall(request)
        return received.read()


def error_of(path: str, body: bytes = b"") -> tuple[int, str]:
    response, text = ask(path, body)
    return response.status, json.loads(text)["error"]


def count_of(path: str, port: int = PUBLIC) -> int:
    return int(ask(path, port=port)[0].headers["x-count"].split()[0])


def requests_arrive_as_they_came() -> None:
    body = bytes(range(256)) * 200
    foreign = {"Content-Encoding": "gzip", "Origin": "https://other.example", "Authorization": "Basic x"}
    for method in ("POST", "GET", "PUT", "DELETE", "OPTIONS", "PROPFIND"):
        response, echo = ask("/hooks/pay/a%2Fb?x=%20+&y", body, foreign | {"Idempotency-Key": "k"}, method)
        seen = [response.headers[f"x-{name}"] for name in ("method", "path", "query", "route")]
        assert (response.status, echo) == (200, body)
        assert seen == [method, "/hooks/pay/a%2Fb", "x=%20+&y", "/hooks/pay/{id}"]
    assert count_of("/hooks/pay/%61%2fb") == 7
    assert count_of("/hooks/main") == 1
    assert count_of("/hooks/pay/main") == 2
    head = b"POST /hooks/main%s HTTP/1.1\r\nHost: a\nX-Twice: 1\r\nEmpty:\r\nx-twice: \t2: 3 \r\nConnection: close\r\n"
    listed = b'[{"host", "a"}, {"x-twice", "1"}, {"empty", ""}, {"x-twice", "2: 3"}, {"connection", "close"}]'
    assert exchange(head % b"?list" + b"\r\n").endswith(b"\r\n\r\n" + listed)
    chunks = b"Transfer-Encoding: chunked\r\n\r\n3\r\na\r\n\r\n2;x=y\r\n\0b\r\n0\r\nTrailer: 1\r\n\r\n"
    assert exchange(head % b"" + chunks).endswith(b"Content-Length: 5\r\n\r\na\r\n\0b")
    signed = "sha256=" + hmac.digest(b"secret", body, "sha256").hex()
    assert ask("/hooks/main", body, {"X-Signature": signed})[0].status == 200
    response, text = ask("/hooks/main", body + b" ", {"X-Signature": signed})
    assert (response.status, text) == (401, b"bad signature")
    assert response.headers["Content-Type"] == "text/plain; charset=utf-8"


def replies_cannot_break_the_framing() -> None:
    for header in ("a&value=b%0D%0AEvil:1", "a&value=b%0A", "a%0D%0Ab", "a:b", "", "a%20b"):
        assert error_of(f"/hooks/main?name={header}") == (500, "MESH_EBADHEADER")
    assert error_of("/hooks/main?name=a&value=" + "x" * 8192) == (500, "MESH_EBADHEADER")
    assert ask("/hooks/main?name=a&value=" + "x" * 8000)[0].headers["a"] == "x" * 8000
    for status in (101, 199, 600):
        assert error_of(f"/hooks/main?status={status}") == (500, "MESH_ENOMATCH")
    for name, value in (("Content-Length", "1"), ("transfer-encoding", "chunked"), ("Connection", "upgrade")):
        response, text = ask(f"/hooks/main?name={name}&value={value}", b"whole")
        assert (text, response.headers.get_all("Content-Length")) == (b"whole", ["5"])
        assert response.headers[name] != value
    response, _ = ask("/hooks/main?name=content-type&value=text/xml", b"<a/>")
    assert response.headers.get_all("Content-Type") == ["text/xml"]
    request = b"%s /hooks/main?status=%d HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: 4\r\n\r\nbody"
    for method, status in ((b"POST", 204), (b"POST", 304), (b"HEAD", 200)):
        raw = exchange(request % (method, status))
        assert raw.startswith(b"HTTP/1.1 %d " % status)
        assert raw.endswith(b"\r\n\r\n")
        assert (b"Content-Length" in raw) == (status == 200)


def refusals_leave_no_id() -> None:
    for query, status in (("status=400", 400), ("status=503", 503), ("crash", 500), ("name=a:b", 500)):
        response, text = ask(f"/hooks/pay/stranger?{query}")
        assert response.status == status
        assert b"confidential" not in text
    assert ask("/hooks/pay/friend?status=399")[0].status == 399
    assert (count_of("/hooks/pay/stranger"), count_of("/hooks/pay/friend")) == (1, 2)
    assert ask("/hooks/pay/nobody", b"", {"X-Signature": "0" * 64})[0].status == 401


def the_guards_of_the_port_apply() -> None:
    for path in ("/hooks/pay", "/hooks/pay/", "/hooks/pay/a/b", "/hooks/main/", "/metrics", "/call/billing/Webhook/a"):
        assert error_of(path) == (404, "HTTP_PATH")
    assert error_of("/hooks/pay/%zz") == (400, "MESH_EINVAL")
    assert error_of("/hooks/pay/" + "x" * 4097) == (400, "MESH_EBADID")
    assert error_of("/hooks/main", b"x" * (MIB + 1)) == (413, "MESH_ETOOBIG")
    head = b"POST /hooks/main HTTP/1.1\r\nHost: a\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n"
    assert exchange(head + b"100001\r\n" + b"x" * (MIB + 1) + b"\r\n0\r\n\r\n").startswith(b"HTTP/1.1 413 ")
    assert metric('public_requests_total{code="413"}') == 2
    assert metric('public_requests_total{code="204"}') == 1
    assert ask("/hooks/main", b"x" * MIB)[1] == b"x" * MIB
    assert exchange(head + b"100000\r\n" + b"x" * MIB + b"\r\n0\r\n\r\n").startswith(b"HTTP/1.1 200 ")
    record_recovery("messages of hooks")
    assert error_of("/request/billing/Webhook/main/hook") == (401, "HTTP_TOKEN")
    assert ask("/hooks/main", port=PRIVATE)[0].status == 404
    assert ask("/health", method="GET")[0].status == 200


def a_port_with_only_hooks_serves_them() -> None:
    with temporary_folder() as folder:
        store = ["--store", f"{folder}/store.db"]
        with running(["run", *MODULE, *PORTS, *store, "--public-hook", PAY, "--public-hook", FIXED]):
            requests_arrive_as_they_came()
            replies_cannot_break_the_framing()
            refusals_leave_no_id()
            the_guards_of_the_port_apply()
        listed = subprocess.check_output([MESH, "ids", *store, "billing"], text=True)
        assert sorted(listed.split()[3::2]) == ["a/b", "friend", "main", "stranger"], listed


def a_slow_hook_starves_nobody() -> None:
    limits = ["--public-max-connections", "8", "--public-timeout-ms", str(NEVER_MS), "--store", "store.db"]
    live = ["--module", PLAZA, "--public-module", "billing:Plaza=anonymous"]
    with running(["run", *MODULE, *PORTS, *limits, *live], MESH_PUBLIC_HOOKS=f"{PAY},{FIXED}"), ExitStack() as stack:
        held = []
        while (probe := ask("/hooks/pay/main")[0]).status == 200:
            held.append(stack.enter_context(closing(HTTPConnection("127.0.0.1", PUBLIC, timeout=PATIENCE_S))))
            held[-1].request("POST", "/hooks/pay/main?hold")
            wait_until(lambda: ask("/hooks/main")[0].headers["x-count"].endswith(f" {len(held)}"))
        assert (probe.status, len(held) >= 8) == (503, True)
        assert error_of("/hooks/pay/other") == (503, "HTTP_CONNECTIONS")
        assert metric('public_refused_total{reason="connections"}') == 2
        assert ask("/request/billing/Plaza/main/number", b"1", {"Content-Type": "application/json"})[0].status == 200
        assert ask("/hooks/main?release")[0].status == 200
        assert {connection.getresponse().status for connection in held} == {202}
        assert ask("/hooks/pay/other")[0].status == 200


def dev_serves_hooks_on_its_own_port() -> None:
    with running(["dev", "--build", "true", "--config", "mesh.yml", *HTTP], ready="dashboard") as log:
        assert f"http://127.0.0.1:{PRIVATE}/hooks/pay/{{id}}\n" in log.read_text()
        tunnel = {"Host": "tunnel.example"}
        response, echo = ask("/hooks/pay/ada", b"\xff", tunnel, port=PRIVATE)
        assert (response.status, echo, count_of("/hooks/pay/ada", PRIVATE)) == (200, b"\xff", 2)
        assert ask("/metrics", b"", tunnel, "GET", PRIVATE)[0].status == 421
        assert ask("/metrics", method="GET", port=PRIVATE)[0].status == 200
        assert ask("/call/billing/Webhook/ada", b"0", {"Content-Type": "application/json"}, port=PRIVATE)[1] == b"2\n"


def only_an_explicit_limit_is_shared_with_clients() -> None:
    flags = ["--store", "store.db", "--public-hook", FIXED]
    flags += ["--module", PLAZA, "--public-module", "billing:Plaza=anonymous"]
    body, typed = b"1".ljust(65537), {"Content-Type": "application/json"}
    for limit, status in (("", 200), ("--socket-message-bytes 65536", 413)):
        with running(["run", *MODULE, *PORTS, *flags, *limit.split()]):
            assert ask("/hooks/main", body)[0].status == status
            assert ask("/hooks/main", body[:-1])[0].status == 200
            assert ask("/request/billing/Plaza/main/number", body, typed)[0].status == 413


def a_late_reply_times_out() -> None:
    hasty = ["--public-timeout-ms", "50", "--store", "store.db", "--public-hook", FIXED]
    with running(["run", *MODULE, *PORTS, *hasty]):
        assert error_of("/hooks/main?hold") == (504, "MESH_ETIMEOUT")


def bad_settings_are_refused_with_their_cause() -> None:
    for words, cause in (
        (["run", *HTTP, "--public-hook", PAY], "--public-hook: requires public"),
        (["run", *PORTS, "--public-hook", "/pay=billing:Webhook"], "expected /PATH=CAPABILITY:MODULE:ID"),
        (["run", *PORTS, "--public-hook", "/health=a:B:c"], "/health=a:B:c: conflicts with the port's own routes"),
        (["run", *PORTS, "--public-hook", "/pay/{a}=a:B:{b}"], "a placeholder that the path lacks"),
        (["dev", "--build", "true", "--public-hook", "/metrics=a:B:c"], "conflicts with a route of the http port"),
    ):
        with temporary_folder() as folder:
            done = subprocess.run([MESH, *words], capture_output=True, check=False, cwd=folder, timeout=PATIENCE_S)
        assert (done.returncode, cause in done.stderr.decode()) == (2, True), done


a_port_with_only_hooks_serves_them()
a_slow_hook_starves_nobody()
dev_serves_hooks_on_its_own_port()
only_an_explicit_limit_is_shared_with_clients()
a_late_reply_times_out()
bad_settings_are_refused_with_their_cause()
