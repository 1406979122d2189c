"""One installation of the manifest, with a namespace, a secret and a database of its own."""
import secrets
import socket
import struct
import subprocess
import time
from collections import Counter

from checks import PATIENCE_S, Failure, eventually, require
from database import Database
from pods import LOGS, TOKEN, Pod, Pods, read_object

DNS_HEADER = struct.pack(">6H", 1, 0x100, 1, 0, 0, 0)  # of a recursive query with one question
DNS_A, DNS_SRV, DNS_INTERNET, DNS_NO_SUCH_NAME = 1, 33, 1, 3


class Installation:
    def __init__(self, name: str, kind: str) -> None:
        self.name, self.kind = name, kind
        self.prefix = ""  # of the objects' names
        self.counts: Counter[str] = Counter()  # what the scenario has shown
        self.folder = LOGS / name
        self.folder.mkdir()
        self.database = Database(self.folder / "postgresql.log")
        self.kubectl("create", "namespace", name)
        self.kubectl("label", "namespace", name, "pod-security.kubernetes.io/enforce=restricted",
                     "pod-security.kubernetes.io/warn=restricted")
        values = {"cookie": secrets.token_hex(32), "http-token": TOKEN, "jwt-key": secrets.token_hex(32),
                  "store": self.database.url}
        self.kubectl("create", "secret", "generic", "mesh", *(f"--from-literal={k}={v}" for k, v in values.items()))
        self.pods = Pods(name, self.folder)

    def remove(self) -> None:
        self.kubectl("delete", "namespace", self.name, "--wait=false")
        eventually(lambda: require(not self.pods.now(), "pods remain"))
        self.database.remove()

    # ---- Commands ----

    def say(self, text: str) -> None:
        print(f"{time.strftime('%T')} {self.name}: {text}\n", end="")

    def attempt(self, *arguments: str, given: str = "") -> tuple[int, str]:
        """Runs kubectl, and returns its exit code and output, which are also logged."""
        began = time.strftime("%T")
        done = subprocess.run(["kubectl", f"--namespace={self.name}", *arguments], input=given, text=True, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=PATIENCE_S)
        with (self.folder / "kubectl.log").open("a") as log:
            log.write(f"{began} kubectl {' '.join(arguments)}: exit code {done.returncode}\n{done.stdout}\n")
        return done.returncode, done.stdout.strip()

    def kubectl(self, *arguments: str, given: str = "") -> str:
        code, output = self.attempt(*arguments, given=given)
        require(code == 0, f"kubectl {' '.join(arguments)}: {output}")
        return output

    def apply(self, manifest: str) -> None:
        self.kubectl("apply", "--warnings-as-errors", "--filename=-", given=manifest)

    def doctor(self, pod: Pod) -> tuple[int, str]:
        return self.attempt("exec", pod.name, "--", "mesh", "doctor")

    # ---- State ----

    @property
    def workload(self) -> str:
        return f"{self.kind}s/{self.prefix}mesh"

    def address_of(self, service: str) -> str:
        """Asks the API, since DNS may still have the address of a deleted Service."""
        return str(read_object(f"/api/v1/namespaces/{self.name}/services/{self.prefix}{service}")["spec"]["clusterIP"])

    def is_unknown_to_dns(self) -> bool:
        """Asks for the headless Service as the pods do. The cluster's DNS then caches its answer for them too."""
        port = ["_dist", "_tcp"] if self.kind == "statefulset" else []
        labels = [*port, f"{self.prefix}mesh", self.name, "svc", "cluster", "local", ""]
        name = b"".join(bytes([len(label)]) + label.encode() for label in labels)
        record_type = DNS_SRV if port else DNS_A
        with socket.socket(type=socket.SOCK_DGRAM) as dns:
            dns.settimeout(PATIENCE_S)
            dns.connect(("10.99.0.1", 53))
            dns.send(DNS_HEADER + name + struct.pack(">HH", record_type, DNS_INTERNET))
            return dns.recv(512)[3] & 0xF == DNS_NO_SUCH_NAME

    def ready_pod(self) -> Pod:
        for pod in self.pods.now():
            if pod.ready and not pod.deleted:
                return pod
        raise Failure("no pod is ready")

    def check_settled(self) -> None:
        workload = read_object(f"/apis/apps/v1/namespaces/{self.name}/{self.workload}")
        wanted, status, pods = workload["spec"]["replicas"], workload["status"], self.pods.now()
        require(status.get("observedGeneration") == workload["metadata"]["generation"]
                and all(status.get(key) == wanted for key in ("replicas", "readyReplicas", "updatedReplicas")),
                f"{self.workload} has the status {status}")
        require(len(pods) == wanted and all(pod.ready and not pod.deleted for pod in pods), f"the pods are {pods}")
        for pod in pods:
            links = pod.links()
            require(links >= {other.node for other in pods if other != pod}, f"{pod.name} is linked with {links}")

    def settle(self) -> None:
        """Waits until exactly the wanted pods exist, are ready, and are linked with each other."""
        eventually(self.check_settled)

    def await_end(self, pod: Pod) -> None:
        eventually(lambda: require(pod.uid not in self.pods.by_uid, f"{pod.name} remains"))
