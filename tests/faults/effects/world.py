"""A cluster with the pod under test, and what a pod or a client can observe of it."""

import errno
from contextlib import asynccontextmanager
from datetime import datetime
from pathlib import Path

import anyio

from kube_actors import PythonImage, StatusError
from kube_actors.actor import ActorError, Unreachable, message
from kube_actors.store import GetStatus
from tests.cluster.programs.harness import UDP, pod, running, service

SUBJECT = "pod[app=subject]"
SLOW_S = 0.9


def workload(kind="Deployment", name="subject", image="subject"):
    container = {
        "name": "main",
        "image": image,
        "command": ["python", "subject.py"],
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
        "readinessProbe": {
            "httpGet": {"path": "/hello", "port": 80},
            "periodSeconds": 2,
            "failureThreshold": 1,
        },
    }
    spec = {
        "containers": [container],
        "volumes": [{"name": "data", "emptyDir": {}}],
        "nodeSelector": {"kubernetes.io/hostname": "node-1"},
        "terminationGracePeriodSeconds": 1,
    }
    template = {"metadata": {"labels": {"app": name}}, "spec": spec}
    return {
        "apiVersion": "apps/v1",
        "kind": kind,
        "metadata": {"name": name},
        "spec": {"selector": {"matchLabels": {"app": name}}, "template": template},
    }


async def look(container, name):
    """Do what ``subject.py`` does, with the means of a coroutine container."""
    match name:
        case "clock":
            return container.now()
        case "lookup":
            return container.resolve("peer")[0]
        case "datagrams":
            echoed = []
            with container.udp_socket() as sock, anyio.move_on_after(0.3):
                for number in range(8):
                    await sock.sendto(bytes([number]), "peer", UDP)
                while True:
                    echoed += (await sock.receive())[0]
            return echoed
        case "write" | "size":
            container.files["/data/file"] = b"data"
            data = container.files["/data/file"]
            return data == b"data" if name == "write" else len(data)
    return {"hello": "{}", "large": "x" * 20_000}[name]


async def coroutine_subject(scope, receive, send):
    if scope["type"] == "lifespan":
        return
    try:
        body = str(await look(scope["state"]["container"], scope["path"][1:]))
    except OSError as error:
        body = errno.errorcode.get(error.errno, type(error).__name__)
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": body.encode()})


class World:
    """Each public method is an observation. It returns "ok", or a word for what is wrong."""

    def __init__(self, cluster, containers):
        self.cluster, self.client, self._containers = cluster, cluster.client, containers
        self._seen, self._ip, self._writes = {}, "", 0

    async def _pod(self):
        pods = (await self.client.list("pods", "default", label_selector="app=subject"))["items"]
        pods = [p for p in pods if p["status"]["phase"] in ("Pending", "Running")]
        return next((p for p in pods if not p["metadata"].get("deletionTimestamp")), {})

    async def _get(self, path):
        """Have the pod "peer" ask the subject; return the body, or what went wrong."""
        self._ip = (await self._pod()).get("status", {}).get("podIP") or self._ip
        began_s, http = anyio.current_time(), self._containers["peer"].http
        try:
            response = await http.get(f"http://{self._ip}/{path}", timeout_s=8)
        except OSError as error:
            words = {TimeoutError: "timeout", ConnectionRefusedError: "refused"}
            return words.get(type(error), "reset")
        return "slow" if anyio.current_time() - began_s > SLOW_S else response.text

    async def _expect(self, path, normal):
        body = await self._get(path)
        return "ok" if body == str(normal) else body

    def _changed(self, key, value):
        before, self._seen[key] = self._seen.get(key, value), value
        return before != value

    # From inside a pod.

    async def request(self):
        return await self._expect("hello", "{}")

    async def download(self):
        return await self._expect("large", "x" * 20_000)

    async def datagrams(self):
        body = await self._expect("datagrams", list(range(8)))
        return {8: "reordered", 32: "duplicated"}.get(body.count(",") + 1, body)

    async def lookup(self):
        ip = (await self.client.get("services", "peer", "default"))["spec"]["clusterIP"]
        body = await self._expect("lookup", ip)
        return "wrong" if body[0].isdigit() else body

    async def clock(self):
        ahead_s = float(await self._get("clock")) - self.cluster.system.clock.now()
        return "ok" if abs(ahead_s) < 1 else "ahead" if ahead_s > 0 else "behind"

    async def write(self):
        return (await self._expect("write", True)).replace("False", "damaged")

    async def database(self):
        return await self._expect("database", True)

    async def size(self):
        return await self._expect("size", 4)

    # From a client.

    async def readiness(self):
        conditions = (await self._pod()).get("status", {}).get("conditions", ())
        is_ready = any((c["type"], c["status"]) == ("Ready", "True") for c in conditions)
        return "ok" if is_ready else "unready"

    async def identity(self):
        uid = (await self._pod()).get("metadata", {}).get("uid")
        return "replaced" if self._changed("uid", uid) else "ok"

    async def pods(self):
        return "ok" if await self._pod() else "none"

    async def container(self):
        found = await self._pod()
        status = found["status"]["containerStatuses"][0]
        if not self._changed(found["metadata"]["uid"], status.get("containerID")):
            return "ok"
        return status["lastState"].get("terminated", {}).get("reason", "restarted")

    async def new_pod(self):
        await self.client.delete("pods", (await self._pod())["metadata"]["name"], "default")
        await anyio.sleep(4)
        state = (await self._pod())["status"]["containerStatuses"][0]["state"]
        return state.get("waiting", {}).get("reason", "ok")

    async def heartbeat(self):
        lease = await self.client.get("leases", "node-1", "kube-node-lease")
        renewed = datetime.fromisoformat(lease["spec"]["renewTime"])
        age_s = self.cluster.system.clock.now() - renewed.timestamp()
        return "ahead" if age_s < -1 else "stale" if age_s > 12 else "ok"

    async def api_write(self):
        began_s, self._writes = anyio.current_time(), self._writes + 1
        config = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": f"c{self._writes}"}}
        try:
            created = await self.client.create(config)
        except StatusError:
            return "failed"
        stamp = datetime.fromisoformat(created["metadata"]["creationTimestamp"])
        if stamp.timestamp() > self.cluster.system.clock.now() + 1:
            return "ahead"
        return "slow" if anyio.current_time() - began_s > SLOW_S else "ok"

    async def call(self):
        """Call the first store member from an actor of the user's."""
        began_s = anyio.current_time()
        async with self.cluster.system.client("mine/1") as actor:
            try:
                await actor.call("store/1", GetStatus(), timeout_s=3)
            except ActorError as error:
                return "refused" if isinstance(error, Unreachable) else "timeout"
        return "slow" if anyio.current_time() - began_s > SLOW_S else "ok"

    async def messages(self):
        """Send numbered messages to an address below the first store member's."""
        system, received = self.cluster.system, []
        async with system.client("mine/1") as sender, system.client("store/1/probe") as receiver:
            for number in range(8):
                sender.tell(receiver.address, Numbered(number))
            with anyio.move_on_after(0.3):
                while True:
                    received.append((await receiver.receive()).message.number)
        if received == list(range(8)):
            return "ok"
        return {8: "reordered", 16: "duplicated"}[len(received)]

    async def term(self):
        """Notice a restart of the only store member, which then elects itself again."""
        await self.api_write()
        await anyio.sleep(2)
        status = await self.cluster.actor.call("store/1", GetStatus())
        return "restarted" if self._changed("term", status.term) else "ok"

    async def member(self):
        """Check that the first store member has applied what a client has just written."""
        await self.api_write()
        await anyio.sleep(1)
        try:
            own, other = [await self.cluster.actor.call(f"store/{n}", GetStatus()) for n in (1, 2)]
        except ActorError:
            return "lost"
        return "ok" if own.revision >= other.revision - 2 else "lost"

    def forget(self):
        self._seen.clear()


@message("tests.faults.numbered")
class Numbered:
    number: int


@asynccontextmanager
async def simulated_world(kind, *more, controller="Deployment", **options):
    """Yield a world whose subject is a "scripted", "coroutine" or "python" pod on node-1."""
    images = {"subject": coroutine_subject} if kind == "coroutine" else {}
    if kind == "python":
        images = {"subject": PythonImage(Path(__file__).parent, working_dir="/app")}
    objects = workload(controller), pod("peer", 2), service("peer"), *more
    async with running(*objects, images=images, **options) as (cluster, containers):
        await anyio.sleep(3)
        yield World(cluster, containers)
