"""The image and the Kubernetes manifest. A container is a host with the files, user and command that they describe.

All of its ports count as published, and no NetworkPolicy protects them.
"""
import json
import re
import shlex
from typing import Any

import yaml  # type: ignore

from hosts import NAMES, ROOT, Host, Job, Shell
from manual import Manual
from setups.setup import SAMPLE, Setup, start_node
from survey import survey
from world import World

GUIDE, MANIFEST, DOCKERFILE = "docs/containers.md", "deploy/kubernetes/mesh.yml", "deploy/docker/Dockerfile"


def run_image(world: World, desk: Host, project: str, docker_run: str) -> None:
    """Follows both Dockerfiles for a project whose module is built, and starts the container as host two."""
    container, base = world.host("two"), world.manual.read(DOCKERFILE)
    steps = desk.path(f"{project}/Dockerfile").read_text()
    desk.run("\n".join(re.findall(r"^RUN (?!make|cmake)(.*)", steps, re.M)), Shell(folder=project))
    container.administer("\n".join(re.findall(r"&& (install -d [^\\\n]*)", base)))
    for source, target in re.findall(r"^COPY --from=build .*/src/(\S+) (\S+)$", steps, re.M):
        file = container.path(target + source.split("/")[-1] * target.endswith("/"))
        file.write_bytes(desk.path(f"{project}/{source}").read_bytes())
    for source, target in re.findall(r"^COPY (deploy/\S+) (\S+)$", base, re.M):
        container.write(target, world.manual.read(source), 0o755)
    last = {key: value for key, value in re.findall(r"^(USER|ENTRYPOINT|CMD) (.*)", base + steps, re.M)}
    variables = dict(re.findall(r" -e (\w+)=(\S+)", docker_run))
    start_node(container, shlex.join(json.loads(last["ENTRYPOINT"]) + json.loads(last["CMD"])),
               Shell(int(last["USER"].split(":")[0]), "/", variables))


def play_docker(world: World) -> None:
    desk, block = world.host("desk"), world.manual.block(GUIDE, "docker run").text
    new, project = re.findall(r"^(mesh new (\w+).*)", block, re.M)[0]
    desk.run(f"{new} && make -s -C {project} {project}.so CFLAGS=-O0")
    run_image(world, desk, f"/home/owner/{project}", block)
    survey(world, ports=3, store=True)


def create_database(world: World, url: str) -> None:
    """Stands in for the reader's server, which offers TLS but does not insist on it."""
    role, password, database = re.findall(r"//(\w+):(\w+)@[^/]+/(\w+)", url)[0]
    world.host("db").administer(f"""apt-get install postgresql && cd /etc/postgresql/*/main
        echo 'host all all samenet scram-sha-256' >>pg_hba.conf
        echo "listen_addresses = '*'" >>postgresql.conf
        sudo -u postgres psql -c "CREATE ROLE {role} LOGIN PASSWORD '{password}'"
        sudo -u postgres psql -c 'CREATE DATABASE {database} OWNER {role}'
        systemctl restart postgresql""")


def start_pod(host: Host, name: str, objects: dict[str, Any], secret: dict[str, str]) -> Job:
    host.run(SAMPLE)
    host.administer("install -D /home/owner/game/game.so /modules/game.so")
    pod = objects["StatefulSet"]["spec"]["template"]["spec"]
    container, uid = pod["containers"][0], pod["securityContext"]["runAsUser"]
    for mount in container["volumeMounts"]:
        volume = next(volume for volume in pod["volumes"] if volume["name"] == mount["name"])
        host.administer(f"install -d -m {3777 if 'emptyDir' in volume else 755} {mount['mountPath']}")
        files = secret if "secret" in volume else objects["ConfigMap"]["data"] if "configMap" in volume else {}
        for file, text in files.items():
            host.write(f"{mount['mountPath']}/{file}", text, volume.get("secret", {}).get("defaultMode", 0o644), ROOT)
        host.administer(f"chgrp -R {pod['securityContext']['fsGroup']} {mount['mountPath']}")
    variables: dict[str, str] = {}

    def expand(text: str) -> str:
        return re.sub(r"\$\((\w+)\)", lambda found: variables[found[1]], text)

    for entry in container["env"]:
        source = entry.get("valueFrom", {})
        if "secretKeyRef" in source:
            variables[entry["name"]] = secret[source["secretKeyRef"]["key"]]
        elif "fieldRef" in source:
            variables[entry["name"]] = {"metadata.name": name, "metadata.namespace": "default",
                                        "status.podIP": host.host}[source["fieldRef"]["fieldPath"]]
        else:
            variables[entry["name"]] = expand(entry["value"])
    for first in pod.get("initContainers", []):
        host.run(shlex.join(first["command"]), Shell(uid, "/"))
    command = shlex.join(map(expand, container["command"] + container["args"]))
    return host.start(f"exec {command}", Shell(uid, "/", variables))


def play_kubernetes(world: World) -> None:
    objects = {item["kind"]: item for item in yaml.safe_load_all(world.manual.read(MANIFEST))}
    pods = {f"mesh-{index}": world.host(name) for index, name in enumerate(NAMES[:2])}
    create = world.manual.block(GUIDE, "kubectl create secret").text
    literals = world.host("db").run(f"kubectl() {{ printf '%s\\n' \"$@\"; }}\n{create}")
    secret = dict(re.findall(r"^--from-literal=([\w-]+)=(.*)", literals.replace("PASSWORD", world.secret()), re.M))
    create_database(world, secret["store"])

    service = "mesh.default.svc.cluster.local"
    world.serve_names(*(f"--host-record={name}.{service},{host.host}" for name, host in pods.items()))
    for job in [start_pod(host, name, objects, secret) for name, host in pods.items()]:
        job.expect("connected peer=")
        job.expect("is ready")
    survey(world, ports=6, store=True)


def setups(manual: Manual) -> list[Setup]:
    applied = [manual.block(document, "kubectl apply") for document in (GUIDE, MANIFEST)]
    return [Setup("docker", play_docker, [manual.block(GUIDE, "docker run")]),
            Setup("kubernetes", play_kubernetes, applied, "pg_createcluster dnsmasq")]
