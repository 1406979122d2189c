"""Tests the keys of the public port: from a mock identity provider with TLS on loopback, and from files.

cli_oidc_test.py MESH PROBE    clients/probe.c as a shared object
"""

import base64
import json
import os
import ssl
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

MESH, PROBE = (str(Path(word).resolve()) for word in sys.argv[1:3])
FREE_PORTS = Path(__file__).resolve().parents[2] / "support/free_ports.pl"
PORT, PROVIDER_PORT = map(int, subprocess.check_output([FREE_PORTS, "2", str(os.getpid())]).split())
ISSUER = f"https://127.0.0.1:{PROVIDER_PORT}/"
PUBLIC = ["--public", f"127.0.0.1:{PORT}", "--public-module", "app:Probe", "--public-topic", "app:Probe:{sub}/*"]
ANONYMOUS = ["--public", f"127.0.0.1:{PORT}", "--public-module", "app:Probe=anonymous"]
PARTIES = ["--jwt-issuer", ISSUER, "--jwt-audience", "web", "--jwt-extra-audience", "app", "--jwt-claim", "use=access"]
TRUSTED = ["--jwt-ca-file", "ca.crt"]
PATIENCE_S = 100


class Provider(BaseHTTPRequestHandler):
    status, keys, fetches = 200, "", 0
    may_answer = threading.Event()

    def do_GET(self) -> None:
        Provider.fetches += self.path == "/keys"
        Provider.may_answer.wait(PATIENCE_S)
        discovery = json.dumps({"issuer": ISSUER, "jwks_uri": f"{ISSUER}keys"})
        body = {"/keys": Provider.keys, "/.well-known/openid-configuration": discovery}[self.path]
        self.wfile.write(f"HTTP/1.0 {Provider.status} X\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())

    def handle(self) -> None:
        with suppress(OSError):
            super().handle()


def wait_until(condition: Callable[[], object]) -> None:
    late = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < late, Path("log").read_text()
        time.sleep(0.05)


def logs(text: str) -> None:
    wait_until(lambda: text in Path("log").read_text())


def openssl(words: str, data: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *words.split()], input=data, capture_output=True, check=True).stdout


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def jwk(key: str, **members: object) -> dict[str, object]:
    point = openssl(f"pkey -in {key} -pubout -outform DER")[-64:]
    return {"kty": "EC", "crv": "P-256", "kid": key, "x": encode(point[:32]), "y": encode(point[32:]), **members}


def publish(*keys: dict[str, object]) -> None:
    Provider.status, Provider.keys = 200, json.dumps({"keys": keys})


def token(key: str, kid: str = "", **claims: object) -> str:
    claims = {"iss": ISSUER, "sub": "ada", "aud": "app", "use": "access", "exp": time.time() + 3600, **claims}
    text = ".".join(encode(json.dumps(part).encode()) for part in ({"alg": "ES256", "kid": kid or key}, claims))
    der = openssl(f"dgst -sha256 -sign {key}", text.encode())
    numbers = der[4 : 4 + der[3]], der[6 + der[3] :]
    return text + "." + encode(b"".join(number[-32:].rjust(32, b"\0") for number in numbers))


def post(bearer: str, process: str = "ada%2F1", size: int = 3000) -> int:
    headers = {"Content-Type": "application/json", "Authorization": f"Bearer {bearer}"}
    text = "x" * size
    with closing(HTTPConnection("127.0.0.1", PORT, timeout=PATIENCE_S)) as connection:
        connection.request("POST", f"/request/app/Probe/{process}/echo", json.dumps(text), headers)
        response = connection.getresponse()
        assert response.status != 200 or text in response.read().decode()
        return response.status


def health() -> int:
    with closing(HTTPConnection("127.0.0.1", PORT, timeout=PATIENCE_S)) as connection:
        connection.request("GET", "/health")
        return connection.getresponse().status


@contextmanager
def node(*flags: str, public: list[str] = PUBLIC) -> Iterator[None]:
    command = [MESH, "run", "--spin-us", "0", "--module", PROBE, "--capability", "app", *public, *PARTIES, *flags]
    with Path("log").open("w") as log:
        child = subprocess.Popen(command, stdout=log, stderr=log)
    try:
        logs("is ready")
        yield
        child.terminate()
        assert child.wait(PATIENCE_S) == 0
    finally:
        child.kill()
        print(Path("log").read_text())


def settings_are_checked() -> None:
    Path("empty.yml").write_text("{}")
    for flags, wanted in (
        (["--jwt-issuer", ISSUER], "requires jwt-issuer and jwt-audience or jwt-claim"),
        (["--jwt-issuer", "login", "--jwt-audience", "web"], "expected an https URL"),
        ([*PARTIES, "--jwt-key-url", ISSUER, "--jwt-key-file", "old"], "cannot be combined"),
        ([*PARTIES, "--jwt-ca-file", "missing"], "No such file"),
        ([*PARTIES, "--jwt-claim", "role"], "expected NAME=VALUE"),
        ([*PARTIES, "--jwt-scope", "openid chat"], "expected one word"),
        ([*PARTIES, "--public-topic", "app:Probe:{sub}*"], "after a claim"),
        ([*PARTIES, "--public-topic", "app:Probe:team/{groups}"], "overlaps an earlier rule"),
        ([*PARTIES, "--public-topic", "app:Other:{sub}"], "one of the public-modules"),
        ([*PARTIES, "--public-topic", "a:B:{sub}", "--public-module", "a:B=any-token"], "no effect"),
    ):
        command = [MESH, "check-config", "empty.yml", *PUBLIC, *flags]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert (done.returncode, wanted in done.stderr) == (2, True), done
    Path("one.yml").write_text("jwt-audience: a, b")
    assert '"a, b"' in (shown := subprocess.check_output([MESH, "check-config", "one.yml", "--json"], text=True))
    assert '["a, b"]' not in shown


def an_anonymous_port_takes_no_tokens_unasked() -> None:
    with node(public=ANONYMOUS):
        assert post(token("old")) == 401
        logs("tokens require jwt-key-url")


def certificates_are_verified() -> None:
    publish(jwk("old"))
    wrong_name = f"https://localhost:{PROVIDER_PORT}/keys"
    for flags in (["--jwt-key-url", f"{ISSUER}keys"], [*TRUSTED, "--jwt-key-url", wrong_name]):
        with node(*flags, public=ANONYMOUS):
            logs("certificate")
            wait_until(lambda: health() == 200)
    assert Provider.fetches == 0


def keys_follow_the_provider() -> None:
    old, new, made_up = token("old"), token("new"), token("old", "made-up")
    Provider.status = 503
    began = time.monotonic()
    with node(*TRUSTED), ThreadPoolExecutor(20) as pool:
        logs("no keys yet")
        assert health() == 503
        publish(jwk("old"))
        logs("fetched; keys in use: 1")
        assert (post(old), post(old, "adam%2F1"), post(token("old", sub="*"))) == (200, 403, 403)
        assert post(token("old", use="id")) == post(token("old", aud="x")) == post(token("new", "old")) == 401
        assert set(pool.map(post, [made_up] * 20)) == {401}
        publish(jwk("new"))
        assert list(pool.map(post, [new, new], ["ada%2F1", "bob%2F1"])) == [200, 403]
        for garbage in (Provider.keys + " " * 2**20, '{"keys": []}'):
            Provider.keys = garbage
            assert (post(old), post(new), health()) == (503, 200, 200)
            logs("keeping the previous keys")
    assert Provider.fetches <= 1 + (time.monotonic() - began) / 2


def a_request_that_cannot_wait_causes_a_refresh() -> None:
    publish(jwk("old"))
    with node(*TRUSTED):
        logs("fetched; keys in use: 1")
        publish(jwk("old"), jwk("new"))
        assert post(token("new"), size=2**21) == 413
        logs("fetched; keys in use: 2")


def waiters_leave_room_for_others() -> None:
    old, made_up = token("old"), token("old", "made-up")
    publish(jwk("old"))
    with ThreadPoolExecutor(13) as pool:  # one more than the port and half of its reserve
        with node(*TRUSTED, "--jwt-key-url", f"{ISSUER}keys", "--public-max-connections", "8"):
            assert post(old) == 200
            Provider.may_answer.clear()
            waiters = []

            def is_crowded() -> bool:
                waiters.append(pool.submit(post, made_up))
                return "too many tokens with unknown keys" in Path("log").read_text()

            wait_until(is_crowded)
            assert waiters[-1].result() == 503
            assert post(old) == 200
        assert waiters[0].result() == 503


def only_the_signing_keys_of_a_file_verify() -> None:
    Path("chain").write_text(Path("server.crt").read_text() + Path("ca.crt").read_text())
    weak = {"kty": "RSA", "n": encode(b"\xff" * 128), "e": "AQAB"}
    keys = [weak, jwk("ca", key_ops=["encrypt"]), jwk("server", key_ops=["verify"]), jwk("old", key_ops=["sign"])]
    Path("set").write_text(json.dumps({"keys": keys}))
    for file in ("chain", "set"):
        with node("--jwt-key-file", file):
            assert (post(token("server")), post(token("ca"))) == (200, 401)
            assert post(token("old")) == (200 if file == "set" else 401)
            logs("ignoring a key")
    with node("--jwt-key-file", "ca.crt"):
        signed = subprocess.check_output([MESH, "token", "ada", "--jwt-key-file", "ca", *PARTIES], text=True)
        assert post(signed.strip()) == post(token("ca", exp=time.time() * 1000)) == 200
        logs("not milliseconds; times: 1")


def main() -> None:
    for key in ("ca", "server", "old", "new"):
        openssl(f"genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out {key}")
    openssl("req -x509 -key ca -subj /CN=ca -out ca.crt")
    request = openssl("req -new -key server -subj /CN=login -addext subjectAltName=IP:127.0.0.1")
    openssl("x509 -req -CA ca.crt -CAkey ca -set_serial 1 -copy_extensions copy -out server.crt", request)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("server.crt", "server")
    server = ThreadingHTTPServer(("127.0.0.1", PROVIDER_PORT), Provider)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    Provider.may_answer.set()
    threading.Thread(target=server.serve_forever, daemon=True).start()
    settings_are_checked()
    an_anonymous_port_takes_no_tokens_unasked()
    certificates_are_verified()
    keys_follow_the_provider()
    a_request_that_cannot_wait_causes_a_refresh()
    waiters_leave_room_for_others()
    only_the_signing_keys_of_a_file_verify()


with tempfile.TemporaryDirectory() as folder:
    os.chdir(folder)
    main()
