"""counter.py URL ADDRESS TOTAL: the WebSocket clients of check_counter in lib.sh.
For wss://, COUNTER_CA names the file of the certificate authority."""
import json
import os
import socket
import ssl
import struct
import sys
from typing import Any
from urllib.parse import urlsplit

PATIENCE_S = 100
TEXT, CLOSE, MASKED, LONG = 0x81, 0x88, 0x80, 126


class Client:
    """A socket for one address. Its methods raise OSError if it is refused, closed or silent."""

    def __init__(self, location: str, address: str, patience_s: float = PATIENCE_S) -> None:
        url = urlsplit(location)
        self.address = address
        self.socket = socket.create_connection((url.hostname, url.port or 80), patience_s)
        if url.scheme == "wss":
            context = ssl.create_default_context(cafile=os.environ["COUNTER_CA"])
            self.socket = context.wrap_socket(self.socket, server_hostname=url.hostname)
        self.input = self.socket.makefile("rb")
        self.socket.sendall(
            f"GET {url.path}?vsn=2.0.0&{url.query} HTTP/1.1\r\nHost: {url.netloc}\r\n"
            "Upgrade: websocket\r\nConnection: Upgrade\r\n"
            "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n".encode()
        )
        status = self.input.readline()
        if b" 101 " not in status:
            raise ConnectionError(f"the upgrade was answered with {status!r}")
        while self.input.readline().strip():
            pass

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def send(self, ref: str, event: str, payload: object) -> None:
        text = json.dumps(["1", ref, "phoenix" if event == "heartbeat" else self.address, event, payload]).encode()
        assert len(text) < LONG
        self.socket.sendall(bytes([TEXT, MASKED | len(text), 0, 0, 0, 0]) + text)

    def read(self, count: int) -> bytes:
        data = self.input.read(count)
        if len(data) < count:
            raise ConnectionError("the socket has ended")
        return data

    def receive(self) -> tuple[str, Any]:
        """Returns the name and the payload of the next message."""
        while True:
            kind, length = self.read(2)
            if length == LONG:
                (length,) = struct.unpack(">H", self.read(2))
            body = self.read(length)
            if kind == CLOSE:
                raise ConnectionError(f"the socket was closed with {body!r}")
            if kind == TEXT:
                name, payload = json.loads(body)[3:]
                return name, payload


def check_counter(url: str, address: str, total: int) -> None:
    writer, watcher = Client(url, address), Client(url, address)
    for client in writer, watcher:
        client.send("1", "phx_join", {})
        _, reply = client.receive()
        assert reply["status"] == "ok" and reply["response"]["total"] == total, f"expected {total}: {reply}"

    writer.send("2", "add", {"value": 1})
    name, payload = writer.receive()
    assert name != "phx_reply" or payload["status"] == "ok", payload
    received = dict([(name, payload), writer.receive()])  # the reply and the event, in any order
    assert "phx_reply" in received, received
    assert received["phx_reply"]["status"] == "ok" and received["changed"]["total"] == total + 1, received
    assert watcher.receive() == ("changed", received["changed"])


if __name__ == "__main__":
    check_counter(sys.argv[1], sys.argv[2], int(sys.argv[3]))
