"""One scenario of embedding, and the hosts that make it hard.

    python -m tests.host.hostile_hosts

Each line of input names a host, a backend and an empty directory. The scenario runs in a forked
process, after a plain run. Its errors go to the file ``stderr``, and its exit code to stdout.
"""

import asyncio
import bdb
import gc
import logging
import os
import random
import resource
import select
import signal
import socket
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from importlib.util import find_spec
from pathlib import Path
from tempfile import TemporaryDirectory

import anyio

from kube_actors import BlockingCluster, Cluster, Image
from kube_actors.net.outbound import connect_tcp

MANIFESTS = """
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: web
    image: kube-actors/web:1
    env: [{name: LAMEDUCK_S, value: "0"}]
    readinessProbe: {httpGet: {port: 8080}, periodSeconds: 1}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  selector: {app: web}
  ports: [{name: tcp, port: 8080}, {name: udp, port: 8080, protocol: UDP}]
---
apiVersion: v1
kind: Pod
metadata: {name: task}
spec:
  restartPolicy: Never
  containers:
  - {name: fails, image: task}
  - {name: signals, image: busybox, command: [grep, -E, "Sig(Ign|Blk)", /proc/self/status]}
"""
TASK = Image(("sh", "-c", '. "$KUBE_ACTORS_ROOT/task/script"'), directories={"/task": "task"})
KEEPS_EXIT_STATUS = tuple(map(int, os.uname().release.split(".")[:2])) >= (6, 15)
SIGNALS = (signal.SIGCHLD, signal.SIGHUP, signal.SIGINT, signal.SIGTERM, signal.SIGUSR1)


class Host:
    """A host that does nothing unusual. The others override its hooks."""

    backends = ("asyncio", "trio")
    isolation = "auto"
    takes_exit_status = False

    def run(self, backend):
        anyio.run(scenario, self, backend=backend)

    async def before_start(self, tasks, cleanup):
        pass

    async def after_start(self, cluster):
        pass

    async def end(self, cluster):
        await cluster.stop()


class FullThreadPools(Host):
    async def before_start(self, tasks, cleanup):
        release = threading.Event()
        cleanup.callback(release.set)
        limiter = anyio.to_thread.current_default_thread_limiter()
        for _ in range(limiter.total_tokens):
            tasks.start_soon(anyio.to_thread.run_sync, release.wait)
        if loop := asyncio._get_running_loop():
            loop.set_default_executor(ThreadPoolExecutor(1))
            loop.run_in_executor(None, release.wait)
        await anyio.wait_all_tasks_blocked()
        assert not limiter.available_tokens


class IgnoredAndBlockedSignals(Host):
    takes_exit_status = True

    async def before_start(self, tasks, cleanup):
        for number in SIGNALS:
            signal.signal(number, signal.SIG_IGN)
        signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)


class SignalsWithoutIsolation(IgnoredAndBlockedSignals):
    isolation = "none"


class ReapsAllChildren(Host):
    takes_exit_status = True

    async def before_start(self, tasks, cleanup):
        def reap(*_):
            with suppress(ChildProcessError):
                while os.waitpid(-1, os.WNOHANG)[0]:
                    pass

        signal.signal(signal.SIGCHLD, reap)


class FewDescriptors(Host):
    """A host with few free descriptors, whose numbers are too high for ``select``."""

    async def before_start(self, tasks, cleanup):
        resource.setrlimit(resource.RLIMIT_NOFILE, (1024 + 128,) * 2)
        while os.dup(2) < 1024:
            pass


class ChangedProcessState(Host):
    """A host that deletes its working directory and changes its environment, umask and timeouts."""

    async def before_start(self, tasks, cleanup):
        os.mkdir("gone")
        os.chdir("gone")
        os.rmdir("../gone")
        os.environ.clear()
        os.umask(0o077)
        socket.setdefaulttimeout(1e-6)
        del select.epoll  # As gevent does.


class Uvloop(Host):
    backends = ("asyncio",) if find_spec("uvloop") else ()

    def run(self, backend):
        anyio.run(scenario, self, backend_options={"use_uvloop": True})


class EagerTasks(Host):
    backends = ("asyncio",)

    async def before_start(self, tasks, cleanup):
        asyncio.get_running_loop().set_task_factory(asyncio.eager_task_factory)


class Debugger(Host):
    """A host that traces calls, and at a breakpoint prints the cluster and blocks the loop."""

    async def after_start(self, cluster):
        stops = []

        class Session(bdb.Bdb):
            def user_line(self, frame):
                if frame.f_code is use.__code__:
                    stops.append([repr(getattr(cluster, name, None)) for name in vars(cluster)])
                    threading.Event().wait(1.5)  # Longer than an election timeout.
                self.set_continue()

        self.stops, self.session = stops, Session()
        self.session.set_break(__file__, use.__code__.co_firstlineno + 1)
        self.session.set_trace()

    async def end(self, cluster):
        sys.settrace(None)
        assert self.stops
        await cluster.stop()


class OtherLoops(Host):
    """A host that runs the scenario in a thread, beside a cluster on the other async library."""

    def run(self, backend):
        [other] = set(self.backends) - {backend}
        with BlockingCluster(masters=1, nodes=0, backend=other, data_dir="other") as cluster:
            with ThreadPoolExecutor(1) as thread:
                thread.submit(super().run, backend).result()
            assert not cluster.items("pods")


class NoStop(Host):
    async def end(self, cluster):
        pass


class NoStopInThread(NoStop):
    def run(self, backend):
        cluster = BlockingCluster(1, 1, backend=backend, data_dir="data", images={"task": TASK})
        cluster.start().run(use, cluster.cluster, self)


def _subclasses(base):
    for each in base.__subclasses__():
        yield each
        yield from _subclasses(each)


HOSTS = {each.__name__: each for each in _subclasses(Host)}


def process_state():
    return (
        random.getstate(),
        dict(os.environ),
        os.stat(".").st_ino,
        [signal.getsignal(number) for number in signal.valid_signals()],
        signal.pthread_sigmask(signal.SIG_BLOCK, ()),
        resource.getrlimit(resource.RLIMIT_NOFILE),
        (logging.root.level, list(logging.root.handlers)),
    )


async def answers(address):
    with suppress(OSError, anyio.EndOfStream, anyio.BrokenResourceError):
        async with await connect_tcp(address, 8080) as stream:
            await stream.send(b"GET / HTTP/1.0\r\n\r\n")
            return b" 200 " in await stream.receive()


async def use(cluster, host):
    await cluster.client.apply(MANIFESTS)
    may_be_lost = [255] if host.takes_exit_status and not KEEPS_EXIT_STATUS else []
    task = await cluster.wait_for("pod/task", "jsonpath={.status.phase}=Failed")
    for status, code in zip(task["status"]["containerStatuses"], (3, 0), strict=True):
        assert status["state"]["terminated"]["exitCode"] in (code, *may_be_lost), status
    masks = await cluster.pod("task").logs(container="signals")
    assert [int(mask, 16) % 2**31 for mask in masks.split()[1::2]] == [0, 0], masks

    await cluster.wait_for("pod/web", "Ready")
    result = await cluster.pod("web").exec(["sh", "-c", "exit 5"])
    assert result.returncode in (5, *may_be_lost)
    [address] = await cluster.resolve("web.default.svc.cluster.local")
    await cluster.wait_for(
        "endpoints/web", lambda found: "addresses" in found.get("subsets", [{}])[0]
    )
    while not await answers(address):
        await cluster.status()
    await (await connect_tcp("localhost", int(cluster.url.rpartition(":")[2]))).aclose()


async def scenario(host):
    cluster = Cluster(1, 1, data_dir="data", isolation=host.isolation, images={"task": TASK})
    async with anyio.create_task_group() as tasks:
        with ExitStack() as cleanup:
            await host.before_start(tasks, cleanup)
            before = process_state()
            await cluster.start()
            await host.after_start(cluster)
            await use(cluster, host)
            assert process_state() == before
            await host.end(cluster)


def enter(directory):
    os.chdir(directory)
    os.mkdir("task")
    Path("task/script").write_text("exit 3\n")


def run_in(directory, host, backend):
    enter(directory)
    os.dup2(os.open("stderr", os.O_WRONLY | os.O_CREAT), 2)
    signal.alarm(120)
    collector = gc.get_threshold(), gc.isenabled(), list(gc.callbacks)
    host.run(backend)
    if not isinstance(host, NoStop):
        assert (gc.get_threshold(), gc.isenabled(), gc.callbacks) == collector
        os._exit(0)


if __name__ == "__main__":
    with TemporaryDirectory() as scratch:
        enter(scratch)
        Host().run("trio")
    gc.freeze()
    for line in sys.stdin:
        name, backend, directory = line.strip().split(" ", 2)
        if not (child := os.fork()):
            run_in(directory, HOSTS[name](), backend)
            break
        print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), flush=True)
