#!/usr/bin/python3
"""Checks what needs no cluster in the Kubernetes manifest, and what the cluster of `make test-deploy` cannot show: it
has no Prometheus, enforces no NetworkPolicy, and does not run the Dockerfile's image.
    kubernetes.py MESH MODULE SOURCES    in an empty folder"""
import os
import re
import subprocess
import sys
from pathlib import Path

import yaml

mesh, module, sources = (Path(argument).absolute() for argument in sys.argv[1:])
failures = 0


def check(good, what):
    global failures
    if not good:
        failures += 1
        print("FAIL:", what)


class Loader(yaml.SafeLoader):
    """Refuses a key that is given twice, of which YAML readers take the last."""


def mapping(loader, node):
    keys = [loader.construct_object(key) for key, _ in node.value]
    check(len(keys) == len(set(keys)), f"given twice among {keys}")
    return loader.construct_mapping(node, deep=True)


Loader.add_constructor(yaml.resolver.BaseResolver.DEFAULT_MAPPING_TAG, mapping)

text = (sources / "deploy/kubernetes/mesh.yml").read_text()
objects = {(o["kind"], o["metadata"]["name"]): o for o in yaml.load_all(text, Loader)}
stateful = objects["StatefulSet", "mesh"]["spec"]
metadata, pod = stateful["template"]["metadata"], stateful["template"]["spec"]
(container,) = pod["containers"]
ports = {p["name"]: p["containerPort"] for p in container["ports"]}
settings_text = objects["ConfigMap", "mesh"]["data"]["mesh.yml"]
settings = yaml.load(settings_text, Loader)

# ---- The objects

for name, when_not_ready in ("mesh", True), ("mesh-http", False), ("mesh-public", False), ("mesh-dashboard", True):
    spec = objects["Service", name]["spec"]
    check(spec.get("publishNotReadyAddresses", False) == when_not_ready, f"{name}: pods that are not ready")
(dist,) = objects["Service", "mesh"]["spec"]["ports"]
check(dist["port"] == ports[dist["targetPort"]] == settings["port"], "DNS has the node's port")

notes = metadata["annotations"]
check(notes["prometheus.io/port"] == str(ports["http"]) and notes["prometheus.io/path"] == "/metrics", "annotations")
policy = objects["NetworkPolicy", "mesh"]["spec"]
check(policy["podSelector"]["matchLabels"] == metadata["labels"], "NetworkPolicy: it selects the pods")
check({p["port"] for rule in policy["ingress"] for p in rule["ports"]} == ports.keys(), "NetworkPolicy: its ports")

probes = {kind: container[f"{kind}Probe"]["httpGet"] for kind in ("startup", "liveness", "readiness")}
check([p["path"] for p in probes.values()] == ["/live", "/live", "/health"]
      and all(p["port"] == "http" for p in probes.values()),
      f"an outage of the database or the majority stops traffic, and restarts no pod: {probes}")

for key in "cookie", "http-token", "jwt-key", "store":
    check(f"--from-literal={key}=" in text, f"the first comment says how to make the secret's {key}")
check(f"create secret generic {pod['volumes'][1]['secret']['secretName']} " in text, "and names the secret")
check(settings["http-token-file"] == "/secret/http-token", "the tokens are read from the volume, which is updated")
check({"max-processes", "idle-timeout-ms", "max-sockets"} <= settings.keys(), "memory is bounded")

# ---- A pod's end

hook = container["lifecycle"]["preStop"]["exec"]["command"][-1]
steps = re.fullmatch(r"sleep (\d+); exec mesh drain .* --timeout-ms (\d+)", hook)
check(steps and int(steps[1]) >= 5, f"a deleted pod serves until Services have dropped it, and then drains: {hook}")
check(steps and pod["terminationGracePeriodSeconds"] * 1000
      > int(steps[1]) * 1000 + int(steps[2]) + 5 * settings["drain-ms"], "there is time for the delay and both drains")

# ---- The node's settings

env = {"POD_NAME": "mesh-0", "POD_NAMESPACE": "prod", "STORE_URL": "postgresql://db.test/mesh"}


def expand(words):
    """As Kubernetes does: $(NAME), of the variables that are defined so far."""
    return re.sub(r"\$\((\w+)\)", lambda match: env[match[1]], words)


for variable in container["env"]:
    if "value" in variable:
        env[variable["name"]] = expand(variable["value"])
check(env["NODE"] == "mesh@mesh-0.mesh.prod.svc.cluster.local", f"the node's name is the pod's: {env['NODE']}")
command, config, *flags = map(expand, container["args"])
check(command == "run" and config == f"--config={env.get('MESH_CONFIG')}" and env.get("MESH_NAME") == env["NODE"],
      "commands in the pod find the node without flags")

Path("secret").touch(0o600)
Path("secret").write_text("0123456789abcdef" * 4)
here = re.sub(r"(-file: )\S+", r"\1secret", settings_text).replace("/modules/game.so", str(module))
Path("mesh.yml").write_text(here)
told = subprocess.run([mesh, "check-config", "mesh.yml", *flags], capture_output=True, text=True, timeout=100,
                      env={**env, "MESH_CONFIG": "mesh.yml", "HOME": os.getcwd()}, check=False)
check(told.returncode == 0, f"the settings: {told.stderr}")
given = [line for line in told.stdout.splitlines() if not line.endswith(" default")]
strategies = "connect", "epmd", "gossip", "local-epmd", "erlang-hosts", "kubernetes-dns", "dns-poll"
check(any(re.match(r"store +postgresql:", line) for line in given)
      and not any(line.startswith(strategies) for line in given), f"the nodes meet in the database: {given}")

# ---- The image

lines = (sources / "deploy/docker/Dockerfile").read_text().replace("\\\n", " ").splitlines()
instructions = [line.split() for line in lines if line and not line.startswith("#")]
check([i[3:] for i in instructions if i[0] == "FROM"] == [["tools"], ["build"], ["builder"], []], "the image's stages")
check(["EXPOSE"] + [str(port) for port in ports.values()] in instructions, "the image's ports are the pod's")
check(["USER", "{runAsUser}:{runAsGroup}".format(**pod["securityContext"])] in instructions, "the image's user")
for i in instructions:
    if i[0] == "COPY" and not i[1].startswith("--from"):
        check((sources / i[1]).exists(), f"what is copied: {i[1]}")

sys.exit(failures > 0)
