"""The pods of a namespace, as the API server reports them. Polling with kubectl would cost too much time, and miss the
exit code of a deleted pod."""
import contextlib
import http.client
import json
import os
import threading
import urllib.error
import urllib.request
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from checks import PATIENCE_S, Failure, require

API = "http://127.0.0.1:8001"  # kubectl proxy
LOGS = Path("/run/test/logs")
TOKEN = "0123456789abcdef" * 4
HEADERS = {"Authorization": f"Bearer {TOKEN}", "Content-Type": "application/json"}
HTTP_ERRORS = (OSError, http.client.HTTPException)


def read_object(path: str) -> Any:
    try:
        with urllib.request.urlopen(API + path, timeout=PATIENCE_S) as response:
            return json.load(response)
    except urllib.error.HTTPError as error:
        raise Failure(f"{path}: {error}") from None


def get(host: str, path: str, headers: dict[str, str] = HEADERS) -> tuple[int, str]:
    """Returns the status and the body, or 0 and the reason why there are none."""
    try:
        with contextlib.closing(http.client.HTTPConnection(host, timeout=30)) as connection:
            connection.request("GET", path, headers=headers)
            response = connection.getresponse()
            return response.status, response.read().decode()
    except HTTP_ERRORS as error:
        return 0, repr(error)


@dataclass(frozen=True)
class Pod:
    name: str
    uid: str
    address: str
    node: str  # the name of its node of Mesh
    image: str
    container: str
    ready: bool
    deleted: bool
    restarts: int
    exit_code: int | None

    @staticmethod
    def parse(pod: Any) -> "Pod":
        metadata, spec, status = pod["metadata"], pod["spec"], pod["status"]
        container = status.get("containerStatuses", [{}])[0]
        address = status.get("podIP", "")
        host = f"{metadata['name']}.{spec.get('subdomain')}.{metadata['namespace']}.svc.cluster.local"
        return Pod(name=metadata["name"], uid=metadata["uid"], address=address,
                   node=f"mesh@{host if 'subdomain' in spec else address}", image=spec["containers"][0]["image"],
                   container=container.get("containerID", "").removeprefix("containerd://"),
                   ready=container.get("ready", False), deleted="deletionTimestamp" in metadata,
                   restarts=container.get("restartCount", 0),
                   exit_code=container.get("state", {}).get("terminated", {}).get("exitCode"))

    def probe(self, path: str) -> tuple[int, str]:
        """Asks without a token, as the kubelet does."""
        return get(f"{self.address}:8080", path, {}) if self.address else (0, "no address")

    def links(self) -> set[str]:
        status, body = get(f"{self.address}:8080", "/admin/info")
        for row in json.loads(body)["nodes"] if status == 200 else []:
            if row["node"] == self.node and "value" in row:
                return {link["name"] for link in row["value"]["links"]}
        raise Failure(f"{self.name} does not list its links: {status} {body}")


class Pods:
    """Follows the pods in a thread, and keeps their logs in `folder`."""

    def __init__(self, namespace: str, folder: Path) -> None:
        self.namespace, self.folder = namespace, folder
        self.by_uid: dict[str, Pod] = {}
        self.gone: list[Pod] = []
        self.version = "0"  # of the last event
        threading.Thread(target=self.follow, daemon=True).start()

    def follow(self) -> None:
        while True:  # the server may end a watch at any time
            path = f"/api/v1/namespaces/{self.namespace}/pods?watch=1&resourceVersion={self.version}"
            with urllib.request.urlopen(API + path) as events:
                for line in events:
                    self.record(json.loads(line))

    def record(self, event: Any) -> None:
        require(event["type"] != "ERROR", f"the watch of {self.namespace} has failed: {event}")
        self.version = event["object"]["metadata"]["resourceVersion"]
        pod = Pod.parse(event["object"])
        self.keep_logs(pod)
        if event["type"] == "DELETED":
            self.gone.append(pod)
            del self.by_uid[pod.uid]
        else:
            self.by_uid[pod.uid] = pod

    def keep_logs(self, pod: Pod) -> None:
        """The kubelet removes the logs of a deleted pod, so they get a second name."""
        with contextlib.suppress(FileNotFoundError):
            for log in (LOGS / "pods" / f"{self.namespace}_{pod.name}_{pod.uid}" / "mesh").glob("*.log"):
                with contextlib.suppress(FileExistsError):
                    os.link(log, self.folder / f"{pod.name}.{pod.uid[:8]}.{log.name}")

    def now(self) -> list[Pod]:
        return sorted(self.by_uid.copy().values(), key=lambda pod: pod.name)
