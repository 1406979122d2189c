"""The shipped manifest, and the edits that the scenarios make to it, as a user would."""
import re
import subprocess
import tempfile
from pathlib import Path

from checks import require

SHIPPED = Path("/run/test/manifest/mesh.yml").read_text()


def edit(manifest: str, pattern: str, replacement: str) -> str:
    """Replaces the first match, which must exist."""
    edited, count = re.subn(pattern, replacement, manifest, count=1)
    require(count, f"the manifest has nothing like {pattern}")
    return edited


def as_deployment(manifest: str) -> str:
    """Follows docs/containers.md. The strategy and its two options are those of libcluster's Kubernetes.DNS."""
    manifest = edit(manifest, "kind: StatefulSet", "kind: Deployment")
    for key in "serviceName", "podManagementPolicy", "minReadySeconds", "initialDelaySeconds":
        manifest = edit(manifest, rf" +{key}: .*\n", "")
    manifest = edit(manifest, r"(( +)- --kubernetes-dns-srv-.*\n)+",
                    r"\2- --kubernetes-dns-service=mesh\n\2- --kubernetes-dns-application-name=mesh\n")
    manifest = edit(manifest, r"name: POD_NAME\n(.*)metadata.name", r"name: POD_IP\n\1status.podIP")
    return edit(manifest, r"value: mesh@.*", "value: mesh@$(POD_IP)")


def for_calls(kind: str) -> str:
    """Adds the modules of counters.c, and requests so little that all scenarios fit on one machine."""
    manifest = edit(SHIPPED, r"modules: \[/modules/game.so", r"\g<0>, /modules/counters.so")
    manifest = edit(manifest, r"requests: \{.*\}", "requests: {cpu: 25m, memory: 32Mi}")
    return as_deployment(manifest) if kind == "deployment" else manifest


def listing_only_ready_pods(manifest: str) -> str:
    manifest = edit(manifest, r"(  clusterIP: None.*\n)  publishNotReadyAddresses: true.*\n", r"\1")
    return edit(manifest, r" +- name: MESH_WAIT_FOR_DNS.*\n.*\n", "")


def with_name_prefix(manifest: str, prefix: str) -> str:
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "mesh.yml").write_text(manifest)
        Path(folder, "kustomization.yml").write_text(f"resources: [mesh.yml]\nnamePrefix: {prefix}\n")
        return subprocess.check_output(["kubectl", "kustomize", folder], text=True)


def discovering(manifest: str, service: str) -> str:
    """Names the Service in the places that kustomize does not know."""
    manifest = edit(manifest, r"(-service=(_dist\._tcp\.)?)mesh\b", rf"\g<1>{service}")
    return manifest.replace("$(POD_NAME).mesh.", f"$(POD_NAME).{service}.")
