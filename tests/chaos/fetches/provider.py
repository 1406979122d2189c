"""An unreliable HTTP API that records every request, and nginx with TLS and HTTP/2 in front of it."""
import os
import random
import select
import shutil
import socket
import subprocess
import tempfile
import threading
import time
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from machines import HUB, launch, run, until

# How a request is answered, with weights. A stall outlasts the silence_ms of fetcher.c. With `drop`, nginx closes the
# connection without a response, which tempts an HTTP library to repeat the request by itself. A long answer outlasts
# half of drain-ms.
ANSWERS = {"quick": 30, "slow": 25, "long": 5, "stall": 4, "cut": 12, "drop": 6, "429": 6, "503": 9, "400": 3}
FAILURES = {"stall", "cut", "drop", "429", "503"}
PAUSES_S = {"slow": 0.3, "long": 1.1}  # before each token
LONG_JOB = 1 << 30  # always gets a long answer
TOKENS = 5

NGINX_CONF = """daemon off; master_process off; pid nginx.pid; error_log stderr info;
events { worker_connections 2048; multi_accept on; }
http {
    log_format brief '$server_protocol $ssl_protocol $remote_addr $request_uri $status '
                     'ended=$msec request_s=$request_time connection=$connection connection_s=$connection_time';
    access_log access.log brief;
    client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
    server {
        listen %s:8443 ssl http2;
        ssl_certificate server.pem; ssl_certificate_key server.key; ssl_protocols TLSv1.2 TLSv1.3;
        keepalive_requests 20;
        location /v1/ {
            proxy_pass http://127.0.0.1:8000;
            proxy_http_version 1.1; proxy_buffering off; proxy_next_upstream off;
            proxy_set_header X-Real-IP $remote_addr;
        }
        location /drop { internal; return 444; }
    }
}
"""


@dataclass
class Send:
    """A request that has reached the provider. Times are those of time.time()."""
    key: str
    secrets: tuple[str, str] = field(repr=False)
    answer: str
    tokens: list[str] = field(repr=False)  # of the complete response; no other send has them
    signature: str
    host: str  # of the node
    streams: bool
    began: float
    ended: float  # when the last part of the response was written, or the node had gone
    longest_pause: float = 0
    is_cut: bool = False  # by the node

    def note_progress(self) -> None:
        self.longest_pause = max(self.longest_pause, time.time() - self.ended)
        self.ended = time.time()


class Provider(ThreadingHTTPServer):
    request_queue_size = 1024

    def __init__(self, seed: int) -> None:
        super().__init__(("127.0.0.1", 8000), Handler)
        self.seed = seed
        self.lock = threading.Lock()
        self.sends: defaultdict[str, list[Send]] = defaultdict(list)  # by the name of the fetch
        self.open: Counter[str] = Counter()  # requests, by the address of the node
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Provider

    def do_POST(self) -> None:
        form, job, name = self.path.split("/")[2:]
        node = self.headers["X-Real-IP"]
        secrets = (self.headers.get("Authorization", "").removeprefix("Bearer "), self.headers.get("X-Api-Key", ""))
        with self.server.lock:
            number = len(self.server.sends[name])
            answer = random.Random(f"{self.server.seed}/{job}/{number}").choices([*ANSWERS], [*ANSWERS.values()])[0]
            answer = "long" if int(job) == LONG_JOB else answer
            tokens = [f"{name}.{number}.{i}" for i in range(TOKENS)]
            send = Send(self.headers.get("Idempotency-Key", ""), secrets, answer, tokens,
                        self.headers.get("X-Signature", ""), node, form == "stream", time.time(), time.time())
            self.server.sends[name].append(send)
            self.server.open[node] += 1
        try:
            self.rfile.read(int(self.headers["Content-Length"]))
            self.respond(send)
        except OSError:
            pass  # the client has gone
        finally:
            send.note_progress()
            with self.server.lock:
                self.server.open[node] -= 1

    def respond(self, send: Send) -> None:
        self.send_response_only(int(send.answer) if send.answer.isdigit() else 200)
        self.send_header("Connection", "close")
        self.send_header("Transfer-Encoding", "chunked")
        self.send_header("Content-Type", "text/event-stream" if send.streams else "text/plain")
        if send.answer == "429":
            self.send_header("Retry-After", "1")
        if send.answer == "drop":
            self.send_header("X-Accel-Redirect", "/drop")
        self.end_headers()
        for i, token in enumerate([] if send.answer.isdigit() else send.tokens):
            if i == 2 and send.answer == "cut":
                return
            pause_s = 3 if i == 2 and send.answer == "stall" else PAUSES_S.get(send.answer, 0.01)
            if select.select([self.connection], [], [], pause_s)[0]:  # nginx has passed on the node's close
                send.is_cut = True
                return
            send.note_progress()
            chunk = (f"data: {token}\n\n" if send.streams else f"{token} ").encode()
            self.wfile.write(b"%x\r\n%s\r\n" % (len(chunk), chunk))
        self.wfile.write(b"0\r\n\r\n")


class Nginx:
    """Runs as `nobody` from a temporary prefix, with a certificate of a private CA.

    On a busy machine, connections must not wait in the listener's queue until their attempts time out. So nginx
    accepts all of them in each round of its loop."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.prefix = Path(tempfile.mkdtemp(prefix="mesh-nginx-"))
        self.ca = folder / "ca.pem"
        self.process: "subprocess.Popen[bytes] | None" = None
        request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2".split()
        run(*request, "-subj", "/CN=Chaos CA", "-keyout", folder / "ca.key", "-out", self.ca)
        run(*request, "-subj", "/CN=provider", "-CA", self.ca, "-CAkey", folder / "ca.key",
            "-addext", f"subjectAltName=IP:{HUB}", "-addext", "basicConstraints=CA:FALSE",
            "-keyout", self.prefix / "server.key", "-out", self.prefix / "server.pem")
        (self.prefix / "nginx.conf").write_text(NGINX_CONF % HUB)
        run("chown", "-R", "nobody:", self.prefix)

    def start(self) -> None:
        program = shutil.which("nginx", path=f"{os.environ['PATH']}:/usr/sbin")
        self.process = launch(self.folder / "nginx.log", "--reuid=nobody", "--regid=nogroup", "--clear-groups", program,
                              "-e", "stderr", "-p", self.prefix, "-c", "nginx.conf")
        until("nginx listens", self.listens)

    def listens(self) -> bool:
        assert self.process is not None and self.process.poll() is None, f"nginx has exited; see {self.folder}"
        with socket.socket() as probe:
            return probe.connect_ex((HUB, 8443)) == 0

    def kill(self) -> None:
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def remove(self) -> Counter[str]:
        """Keeps the access log, and returns its requests by form and HTTP version."""
        self.kill()
        log = self.prefix / "access.log"
        text = log.read_text() if log.exists() else ""
        (self.folder / "access.log").write_text(text)
        shutil.rmtree(self.prefix)
        lines = [line.split() for line in text.splitlines()]
        return Counter(f"{words[3].split('/')[2]} {words[0]}" for words in lines if words[3].startswith("/v1/"))
