"""What operators do to a cluster, and what must hold meanwhile. Each scenario gets an empty Installation."""
import json
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import manifests
from browsers import Browsers, browsers
from calls import Harm, calls
from checks import Failure, Repeater, eventually, require
from installation import Installation
from pods import Pod, get, read_object

TERMINATIONS = "graceful terminations with no failed call"
STARTS = "fresh starts in which no pod served apart"
BAD = "game:bad"
AFTERMATH_S = 25  # more than it takes mesh doctor to call a listed node missing

# ---- Shared steps ----


@contextmanager
def running(site: Installation) -> Iterator[Browsers]:
    site.apply(manifests.for_calls(site.kind))
    site.settle()
    with browsers(site) as live:
        yield live


def check_ends(site: Installation, pods: list[Pod]) -> None:
    """Their preStop hooks have succeeded, and their nodes have exited with 0."""
    require(all(pod.exit_code == 0 for pod in pods), f"not all nodes exited with 0: {pods}")
    events = read_object(f"/api/v1/namespaces/{site.name}/events?fieldSelector=reason=FailedPreStopHook")["items"]
    failed = [e["involvedObject"]["name"] for e in events if e["involvedObject"]["uid"] in {pod.uid for pod in pods}]
    require(not failed, f"preStop has failed in {failed}")


@contextmanager
def gracefully(site: Installation, live: Browsers, what: str) -> Iterator[None]:
    """During the block and until the cluster has settled, no call may fail, and each pod must end well."""
    earlier = len(site.pods.gone)
    with calls(site):
        yield
        site.settle()
    ended = [pod for pod in site.pods.gone[earlier:] if pod.image != BAD]
    check_ends(site, ended)
    require(not any(pod.restarts for pod in ended + site.pods.now()), f"{what}: a container was restarted")
    live.check_current()
    site.counts[TERMINATIONS] += len(ended)
    site.say(f"{what}: {len(ended)} {TERMINATIONS}")


def check_healthy(site: Installation) -> None:
    """`mesh doctor` passes in each pod. A busy machine may delay that, but it must never blame a node that has left
    in good order, or a push that has met a move."""
    replaced = {pod.node for pod in site.pods.gone} - {pod.node for pod in site.pods.now()}
    blames: list[str] = []

    def check(pod: Pod) -> None:
        code, output = site.doctor(pod)
        if "MESH_ENOPROCESS" in output or replaced & {word.strip(".,:;") for word in output.split()}:
            blames.append(output)
        require(code == 0, f"mesh doctor in {pod.name} exits with {code}:\n{output}")

    for pod in site.pods.now():
        eventually(lambda: check(pod), pause_s=5)
    require(not blames, "mesh doctor reports a normal effect of a replacement:\n" + "\n".join(blames[:1]))


def check_together(site: Installation, splits: list[str]) -> None:
    """Notes pods that serve apart. Ready pods must be linked with each other. Until the kubelet has found a pod ready,
    a link through a third one counts, because the links of a new node do not come up at the same instant."""
    serving = [pod for pod in site.pods.now() if pod.probe("/health")[0] == 200]
    try:
        links = {pod.node: pod.links() | {pod.node} for pod in serving}
    except Failure:  # too busy to answer
        return
    ready = {pod.node for pod in serving if pod.ready}
    if (any(not ready <= links[node] for node in ready)
            or any(not ours & theirs for ours in links.values() for theirs in links.values())):
        splits.append(f"{time.strftime('%T')} {links}")


def start_afresh(site: Installation, manifest: str) -> None:
    splits: list[str] = []
    site.apply(manifest)
    watch = Repeater(lambda: check_together(site, splits), 0.3)
    try:
        with calls(site, Harm.FAILURES, starting=True):
            site.settle()
    finally:
        watch.stop()
        require(not splits, f"pods served apart from each other: {splits[:1]} to {splits[-1:]}")
    site.counts[STARTS] += 1


def is_alive_but_not_ready(pod: Pod) -> bool:
    return not pod.ready and pod.probe("/live")[0] == 200 and pod.probe("/health")[0] == 503


def await_pods(site: Installation, condition: Callable[[Pod], bool], what: str) -> None:
    def check() -> None:
        pods = site.pods.now()
        require(len(pods) == 3 and all(map(condition, pods)), f"not all pods {what}: {pods}")

    eventually(check)


# ---- Scenarios ----


def shipped(site: Installation) -> None:
    """The manifest without any change."""
    site.apply(manifests.SHIPPED)
    site.settle()
    with browsers(site):
        check_healthy(site)


def updates(site: Installation) -> None:
    with running(site) as live:
        for image in ["game:2", "game:1", "game:2"][:2 if site.kind == "statefulset" else 3]:
            with gracefully(site, live, f"the update to {image}"):
                site.kubectl("set", "image", site.workload, f"*={image}")
            end = time.monotonic() + AFTERMATH_S
            while time.monotonic() < end:
                check_healthy(site)
                time.sleep(5)
            site.counts["good updates that mesh doctor passed"] += 1


def bad_image(site: Installation) -> None:
    """An update stops at a pod whose module does not load, and is undone."""
    def check_failed() -> None:
        require(any(pod.image == BAD and pod.restarts > 0 for pod in site.pods.now()), "no pod has failed")

    with running(site) as live:
        with gracefully(site, live, "the bad update and its undoing"):
            site.kubectl("set", "image", site.workload, f"*={BAD}")
            eventually(check_failed, pause_s=5)
            code, output = site.attempt("rollout", "status", site.workload, f"--timeout={AFTERMATH_S}s")
            require(code != 0, f"kubectl rollout status passes the bad update:\n{output}")
            require(sum(pod.ready for pod in site.pods.now()) >= 2, "the bad update has continued")
            site.kubectl("rollout", "undo", site.workload)
        check_healthy(site)
        site.counts["bad updates that stopped at their first pod"] += 1


def scaling(site: Installation) -> None:
    """Up, and down to a last pod that has nobody to hand over to."""
    with running(site) as live:
        with gracefully(site, live, "scaling to 5, 2, 3 and 1"):
            for replicas in 5, 2, 3, 1:
                site.kubectl("scale", site.workload, f"--replicas={replicas}")
                site.settle()
        check_healthy(site)
    last = site.ready_pod()
    site.kubectl("scale", site.workload, "--replicas=0")
    site.await_end(last)
    check_ends(site, site.pods.gone)


def evictions(site: Installation) -> None:
    """Each pod is evicted as soon as the disruption budget allows, as when the machines are upgraded. Then each is
    deleted."""
    def evict(pod: Pod) -> None:
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod.name}}
        site.kubectl("create", f"--raw=/api/v1/namespaces/{site.name}/pods/{pod.name}/eviction", "--filename=-",
                     given=json.dumps(eviction))

    with running(site) as live:
        with gracefully(site, live, "evictions"):
            pods = site.pods.now()
            for pod in pods:
                eventually(lambda: evict(pod), pause_s=3)
                require(sum(p.ready and not p.deleted for p in site.pods.now()) >= 2, "the budget is exceeded")
            for pod in pods:
                site.await_end(pod)
        with gracefully(site, live, "deletions"):
            for pod in site.pods.now():
                site.kubectl("delete", "pod", pod.name, "--wait=false")
                site.await_end(pod)
                site.settle()
        check_healthy(site)


def drain(site: Installation) -> None:
    """A pod that an operator has drained gets no traffic, and is not restarted."""
    with running(site), calls(site):
        pod = site.ready_pod()
        site.kubectl("exec", pod.name, "--", "mesh", "drain", pod.node)
        eventually(lambda: require(is_alive_but_not_ready(site.pods.by_uid[pod.uid]), "the drained pod is ready"))
        site.kubectl("exec", pod.name, "--", "mesh", "drain", pod.node, "--undo")
        site.settle()


def kills(site: Installation) -> None:
    """A pod is deleted by force, and then a node is killed in its pod."""
    with running(site) as live:
        with calls(site, Harm.LOSSES):
            pod = site.ready_pod()
            site.kubectl("delete", "pod", pod.name, "--force", "--grace-period=0", "--wait=false")
            site.await_end(pod)
            eventually(lambda: require(pod.probe("/live")[0] == 0, "the deleted pod still runs"))
            site.settle()
        live.check_current()
        with calls(site, Harm.LOSSES):
            pod = site.ready_pod()
            subprocess.run(["ctr", "--namespace=k8s.io", "tasks", "kill", "--all", "--signal=KILL", pod.container],
                           check=True)
            eventually(lambda: require(site.pods.by_uid[pod.uid].restarts == 1, "the node is not restarted"))
            site.settle()


def starts(site: Installation) -> None:
    """Everything is deleted and applied again, in turn while DNS remembers the old pods, and that there were none."""
    manifest = manifests.for_calls(site.kind)
    start_afresh(site, manifest)
    with browsers(site) as live:
        for outwaits_dns in True, False, True, False, True:
            site.kubectl("delete", "--filename=-", given=manifest)
            eventually(lambda: require(not site.pods.now(), "pods remain"))
            if outwaits_dns:
                eventually(lambda: require(site.is_unknown_to_dns(), "DNS still lists the deleted Service"))
            start_afresh(site, manifest)
            live.check_current()
        check_healthy(site)


def outage(site: Installation) -> None:
    """While the database is away, pods are not ready and are not restarted, and a new one waits for it."""
    with running(site), calls(site, Harm.LOSSES):
        site.database.control("stop")
        await_pods(site, is_alive_but_not_ready, "are alive and not ready")
        for path in "/", "/admin/info":
            status, body = get(site.address_of("mesh-dashboard"), path)
            require(status == 200, f"the dashboard answers {path} with {status} {body}")
        pod = site.pods.now()[0]
        site.kubectl("delete", "pod", pod.name, "--wait=false")
        site.await_end(pod)
        await_pods(site, is_alive_but_not_ready, "are alive and not ready")
        site.database.control("start")
        site.settle()
        require(not any(pod.restarts for pod in site.pods.now()), "the outage has restarted a container")


def renamed(site: Installation) -> None:
    """kustomize renames the Service, but not the nodes' names. The pods form a cluster, although no such name resolves.
    Commands work once the names are corrected."""
    def has_both_peers(pod: Pod) -> bool:
        status, body = get(f"{pod.address}:8080", "/admin/info") if pod.ready else (0, "")
        return status == 200 and sum("value" in row for row in json.loads(body)["nodes"]) == 3

    site.prefix = "game-"
    manifest = manifests.for_calls(site.kind)
    site.apply(manifests.with_name_prefix(manifest, site.prefix))
    await_pods(site, has_both_peers, "are ready and linked")
    site.kubectl("scale", site.workload, "--replicas=0")
    eventually(lambda: require(not site.pods.now(), "pods remain"))
    start_afresh(site, manifests.with_name_prefix(manifests.in_service(manifest, "game-mesh"), site.prefix))
    with calls(site), browsers(site):
        check_healthy(site)


# The longest come first.
SIDE_BY_SIDE = [updates, starts, evictions, bad_image, renamed, scaling, outage, kills, drain]
