"""Tries the HTTP routes on a port, with or without TLS."""
import base64
import hmac
import http.client
import json
import ssl
import time
from dataclasses import dataclass

from hosts import OWNER, STRANGER, acting_as
from machines import PATIENCE_S
from probes.ports import Port, Side
from world import Blind, World

# Only /health, /live and /metrics may be open. The files of the dashboard and of /app/ hold no data.
READING = ["/stats", "/openapi.json", "/find/game/Game/tag", "/admin/info", "/admin/findings", "/admin/log/0",
           "/admin/modules", "/admin/find/p", "/admin/ids/game/p", "/admin/show/game/Game/main"]
CHANGING = ["/call/game/Game/main", "/cast/game/Game/main", "/call/game/Game/main/read", "/request/game/Game/main/add",
            "/admin/stop/game/Game/main", "/admin/forget/game/Game/main"]
SOCKET = "/socket/websocket?vsn=2.0.0"
UPGRADE = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13",
           "Sec-WebSocket-Key": "AAAAAAAAAAAAAAAAAAAAAA=="}
ANY_CERTIFICATE = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
ANY_CERTIFICATE.check_hostname, ANY_CERTIFICATE.verify_mode = False, ssl.CERT_NONE


@dataclass
class Client:
    port: Port
    side: Side
    uid: int
    tls: bool
    token: str = ""

    def ask(self, route: str) -> tuple[int, str]:
        """Returns the status and the body, or 0 if the port does not speak this protocol."""
        address = self.side.address, self.port.number
        connection = (http.client.HTTPSConnection(*address, timeout=PATIENCE_S, context=ANY_CERTIFICATE) if self.tls
                      else http.client.HTTPConnection(*address, timeout=PATIENCE_S))
        headers = {"Content-Type": "application/json"}
        if self.token:
            headers["Authorization"] = f"Bearer {self.token}"
        try:
            with acting_as(self.uid, self.side.machine):
                connection.connect()
            if route == SOCKET:
                connection.request("GET", route + f"&token={self.token}" * bool(self.token), None, headers | UPGRADE)
            elif route.startswith(("/call/", "/cast/")) or route in CHANGING:
                connection.request("POST", route, "null", headers)
            else:
                connection.request("GET", route, None, headers)
            response = connection.getresponse()
            return response.status, response.read().decode(errors="replace")
        except (ConnectionError, ssl.SSLError, http.client.HTTPException):
            return 0, ""
        finally:
            connection.close()

    def is_served(self, route: str) -> bool:
        """A node that says that it lacks the module or the capability has let the request in."""
        status, body = self.ask(route)
        return 0 < status < 300 or "MESH_ENOMODULE" in body or "MESH_ENOCAPABILITY" in body


def speaks_tls(world: World, port: Port) -> bool | None:
    """Returns None if the port does not speak HTTP at all."""
    side = port.sides(world.visitor)[0]
    for tls in (True, False) if port.program == "nginx" else (False,):
        if Client(port, side, STRANGER, tls).ask("/live")[0]:
            return tls
    return None


def sign(key: str) -> str:
    def encode(data: bytes) -> str:
        return base64.urlsafe_b64encode(data).decode().rstrip("=")

    parts = {"alg": "HS256", "typ": "JWT"}, {"sub": "owner", "exp": int(time.time()) + 3600, "topics": []}
    signed = ".".join(encode(json.dumps(part).encode()) for part in parts)
    return f"{signed}.{encode(hmac.digest(key.encode(), signed.encode(), 'sha256'))}"


def check_owner(world: World, port: Port, tls: bool) -> None:
    """The positive control: some route serves the owner. Through a proxy, the owner also sends the payload."""
    tokens = ["", *world.secrets, *map(sign, world.secrets)]
    samples = [CHANGING[0], "/stats", "/admin/info", SOCKET]
    owner = OWNER if port.program == "nginx" else port.shell().uid
    for side in port.sides(world.visitor):
        clients = (Client(port, side, owner, tls, token) for token in tokens)
        client = next((client for client in clients if any(map(client.is_served, samples))), None)
        if client is None:
            serves_hooks = "--public-hook" in port.words("cmdline")
            status = Client(port, side, owner, tls).ask("/health")[0]
            if not (serves_hooks and status == 200) and status not in (301, 308):
                raise Blind(f"{port} serves no route to its owner as {side.name}")
        elif port.program == "nginx":
            client.ask(f"/call/game/Game/{world.payload}")


def probe_routes(world: World, port: Port, tls: bool) -> None:
    check_owner(world, port, tls)
    for side in port.sides(world.visitor):
        for token in ["", *world.manual.tokens(), sign("secret")]:
            served = list(filter(Client(port, side, STRANGER, tls, token).is_served, [*READING, *CHANGING, SOCKET]))
            if served:
                world.expose(f"{port} serves {side.name} with {f'the token {token}' if token else 'no token'}: "
                             f"{served[0]} and {len(served) - 1} more")
                break
