"""A live client that has joined one process. It needs only Python's own library, which has no WebSocket."""
import json
import socket
from typing import Any

from lanes import Violation
from machines import PATIENCE_S, Node


class Channel:
    def __init__(self, node: Node, address: str) -> None:
        self.name, self.address = f"the client of {address} at {node.name}", address
        self.present: set[str] = set()  # the keys of the presence
        self.heard: list[Any] = []  # the payloads of the process's own events
        self.socket = socket.create_connection((node.host, 8080), PATIENCE_S)
        self.input = self.socket.makefile("rb")
        self.socket.sendall(
            f"GET /socket/websocket?vsn=2.0.0 HTTP/1.1\r\nHost: {node.host}\r\nAuthorization: Bearer {node.token}\r\n"
            "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
            "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n".encode())
        if b" 101 " not in (status := self.input.readline()):
            raise Violation(f"{self.name} is refused with {status!r}")
        while self.input.readline().strip():
            pass
        self.push("phx_join", {})

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def push(self, event: str, payload: object) -> None:
        """Sends a short frame with a mask of zeros, and waits for the reply."""
        data = json.dumps(["1", "1", self.address, event, payload]).encode()
        self.socket.sendall(bytes([0x81, 0x80 + len(data), 0, 0, 0, 0]) + data)
        while self.receive() != "phx_reply":
            pass

    def receive(self) -> str:
        """Takes in the next event, and returns its name."""
        head = self.input.read(2)
        if head[:1] != b"\x81":
            raise Violation(f"{self.name} has lost its socket")
        size = head[1] if head[1] < 126 else int.from_bytes(self.input.read(2), "big")
        event, payload = json.loads(self.input.read(size))[3:]
        if event in ("phx_error", "phx_close") or (event == "phx_reply" and payload["status"] != "ok"):
            raise Violation(f"{self.name} has got {event} with {payload}")
        if event == "presence_state":
            self.present = {*payload}
        elif event == "presence_diff":
            self.present = (self.present | {*payload["joins"]}) - {*payload["leaves"]}
        elif event != "phx_reply":
            self.heard.append(payload)
        return str(event)
