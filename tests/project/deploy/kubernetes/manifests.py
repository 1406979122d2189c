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
    """Follows docs/containers.md."""
    manifest = edit(manifest, "kind: StatefulSet", "kind: Deployment")
    for key in "serviceName", "podManagementPolicy":
        manifest = edit(manifest, rf" +{key}: .*\n", "")
    manifest = edit(manifest, r"name: POD_NAME\n(.*)metadata.name", r"name: POD_IP\n\1status.podIP")
    return edit(manifest, r"value: mesh@.*", "value: mesh@$(POD_IP)")


def for_calls(kind: str) -> str:
    """Adds the modules of counters.c, and requests so little that all scenarios fit on one machine."""
    manifest = edit(SHIPPED, r"modules: \[/modules/game.so", r"\g<0>, /modules/counters.so")
    manifest = edit(manifest, r"requests: \{.*\}", "requests: {cpu: 25m, memory: 32Mi}")
    return as_deployment(manifest) if kind == "deployment" else manifest


def with_name_prefix(manifest: str, prefix: str) -> str:
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "mesh.yml").write_text(manifest)
        Path(folder, "kustomization.yml").write_text(f"resources: [mesh.yml]\nnamePrefix: {prefix}\n")
        return subprocess.check_output(["kubectl", "kustomize", folder], text=True)


def in_service(manifest: str, service: str) -> str:
    """Names the Service in the place that kustomize does not know. A Deployment has no such place."""
    return manifest.replace("$(POD_NAME).mesh.", f"$(POD_NAME).{service}.")
