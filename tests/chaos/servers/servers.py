"""nginx, uvicorn and Node.js with TLS 1.3. Each closes an idle connection after a second or two."""
import asyncio
import os
import shutil
import signal
import socket
import subprocess
import time
from pathlib import Path
from typing import Callable

from machines import PATIENCE_S

HERE = Path(__file__).resolve().parent
NGINX_CONF = """daemon off; user root; pid nginx.pid; error_log stderr notice;
events {}
http {
    access_log off;
    client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
    server {
        listen 127.0.0.1:%d ssl http2;
        ssl_certificate cert.pem; ssl_certificate_key key.pem; ssl_protocols TLSv1.3;
        keepalive_timeout 1s;
        location / {
            proxy_pass http://127.0.0.1:%d;
            proxy_buffering off; proxy_next_upstream off;
            proxy_set_header X-Version $server_protocol;
        }
    }
}
"""


async def until(what: str, holds: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not holds():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {PATIENCE_S} s until {what}")
        await asyncio.sleep(0.01)


class Server:
    """Restarts as under a process manager: the successor inherits the listener, and the old process gets SIGTERM."""

    ready = "running"  # in the log, once for each start

    def __init__(self, name: str, port: int, folder: Path) -> None:
        self.name, self.port, self.folder = name, port, folder
        self.log = folder / f"{name}.log"
        self.processes: "list[subprocess.Popen[bytes]]" = []
        self.listener: socket.socket | None = None
        self.starts = 0

    def descriptor(self) -> int:
        self.listener = self.listener or socket.create_server(("127.0.0.1", self.port))
        return self.listener.fileno()

    def command(self) -> list[object]:
        raise NotImplementedError

    async def await_start(self) -> None:
        def has_started() -> bool:
            assert self.processes[-1].poll() is None, f"{self.name} has exited; see {self.log}"
            return self.log.read_text().count(self.ready) >= self.starts

        self.starts += 1
        await until(f"{self.name} has started", has_started)

    async def start(self) -> None:
        words = ["setpriv", "--pdeathsig", "TERM", *map(str, self.command())]
        with self.log.open("ab") as out:
            self.processes.append(subprocess.Popen(
                words, stdout=out, stderr=out, pass_fds=[self.listener.fileno()] if self.listener else [],
                env={**os.environ, "ARRIVALS": str(self.folder / "arrivals.log")}))
        await self.await_start()

    async def restart(self) -> None:
        await self.start()
        self.processes[-2].terminate()

    def stop(self) -> None:
        for process in self.processes:
            process.kill()
            process.wait()


class NodeJs(Server):
    def __init__(self, protocol: str, port: int, folder: Path) -> None:
        super().__init__(f"node-{protocol}", port, folder)
        self.protocol = protocol

    def command(self) -> list[object]:
        return ["node", HERE / "server.mjs", self.protocol, self.descriptor(), self.folder]


class Uvicorn(Server):
    def command(self) -> list[object]:
        """Debian's package is for Debian's Python, which may not be the first on the path."""
        return ["/usr/bin/python3", "-B", "-m", "uvicorn", "--app-dir", HERE, "--fd", self.descriptor(),
                "--lifespan=off", "--no-access-log", "--timeout-keep-alive=1", "--ssl-certfile",
                self.folder / "cert.pem", "--ssl-keyfile", self.folder / "key.pem", "app:app"]


class Nginx(Server):
    """A proxy for another server. It reloads instead of restarting."""

    ready = "start worker processes"

    def __init__(self, port: int, upstream: Server) -> None:
        super().__init__("nginx", port, upstream.folder)
        (self.folder / "nginx.conf").write_text(NGINX_CONF % (port, upstream.port))

    def command(self) -> list[object]:
        program = shutil.which("nginx", path=f"{os.environ['PATH']}:/usr/sbin")
        return [program, "-e", "stderr", "-p", self.folder, "-c", "nginx.conf"]

    async def restart(self) -> None:
        self.processes[0].send_signal(signal.SIGHUP)
        await self.await_start()

    def stop(self) -> None:
        for process in self.processes:
            process.terminate()  # its workers would survive a kill
            process.wait(PATIENCE_S)
