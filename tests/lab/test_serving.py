"""The shipped protocols run unchanged over TCP, and keep their records across restarts."""

import subprocess
import sys
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass
from functools import partial

import anyio
import pytest
from click.testing import CliRunner

from kube_actors.actor import ActorError
from kube_actors.cli import main
from kube_actors.lab import LabError, Node, Registers, Rejected, connect, load_protocol, serve
from kube_actors.store.disk import DiskError
from tests.support.ports import free_ports

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]


async def request_with_retries(client, *request):
    """Ask the nodes in turn, like a client that does not know the leader."""
    with anyio.fail_after(120):
        while True:
            for node in (1, 2, 3):
                with suppress(ActorError):
                    return await client.request(node, *request, timeout_s=0.3)


@pytest.mark.parametrize("name", ["raft", "multi-paxos", "abd", "viewstamped"])
async def test_a_served_write_is_read_back_and_survives_a_restart_once_durable(name, tmp_path):
    peers = [f"127.0.0.1:{port}" for port in free_ports(3)]
    diskless = name == "viewstamped"
    for restarted in [False] if diskless else [False, True]:
        async with AsyncExitStack() as stack:
            for node_id in (1, 2, 3):
                node = serve(
                    load_protocol(name), node=node_id, peers=peers, data_dir=tmp_path / str(node_id)
                )
                await stack.enter_async_context(node)
            client = await stack.enter_async_context(connect(peers))
            if not restarted:
                await request_with_retries(client, "write", 7)
            assert await request_with_retries(client, "read") == 7


class Timers(Node):
    def on_request(self, out, request):
        if request.function == "write":
            out.reject(request.id)
            return
        self.request = request.id
        out.set_timer("cancelled", 0.001)
        out.set_timer("late", 3600)
        out.set_timer("first", 0)

    def on_timer(self, out, name):
        if name == "first":
            out.set_timer("cancelled", None)
            out.set_timer("late", 0.01)
        else:
            out.reply(self.request, len(name))


async def test_a_served_node_runs_its_timers_and_reports_rejected_requests_to_the_client(tmp_path):
    peers = [f"127.0.0.1:{port}" for port in free_ports(2)]
    async with (
        serve(load_protocol(Timers), node=1, peers=peers, data_dir=tmp_path),
        connect(peers) as client,
    ):
        assert await client.request(1, "read", timeout_s=60) == len("late")
        for function, text in [("write", "node 1 rejected"), ("cas", "only read, write")]:
            with pytest.raises(Rejected, match=text):
                await client.request(1, function, 1, timeout_s=60)
        with pytest.raises(Rejected, match="cannot connect to node 2"):
            await client.request(2, "read", timeout_s=0.01)


class AnswersElsewhere(Node):
    def on_request(self, out, request):
        out.send(self.id % len(self.nodes) + 1, request)

    def on_message(self, out, source, message):
        if message.function == "read":
            out.reply(message.id, int(out.now_s))
        else:
            out.reject(message.id)


async def test_a_served_node_can_reply_to_a_request_that_another_node_received(tmp_path):
    peers = [f"127.0.0.1:{port}" for port in free_ports(3)]
    async with AsyncExitStack() as stack:
        for node in (1, 2, 3):
            directory = tmp_path / str(node)
            protocol = load_protocol(AnswersElsewhere)
            await stack.enter_async_context(
                serve(protocol, node=node, peers=peers, data_dir=directory)
            )
        client = await stack.enter_async_context(connect(peers))
        written_s = (tmp_path / "1").stat().st_mtime
        assert -60 < await request_with_retries(client, "read") - written_s < 600
        for node in (1, 2, 3):
            error = None
            with anyio.fail_after(60):
                while not isinstance(error, Rejected):
                    with pytest.raises(ActorError) as raised:
                        await client.request(node, "write", 1, timeout_s=0.3)
                    error = raised.value if "try another" in str(raised.value) else None


async def test_a_data_directory_whose_log_is_missing_is_rejected_at_every_start(tmp_path):
    peers = [f"127.0.0.1:{free_ports(1)[0]}"]
    start = partial(serve, load_protocol("abd"), node=1, peers=peers, data_dir=tmp_path)
    async with start():
        pass
    for segment in tmp_path.glob("log-*"):
        segment.unlink()
    for _ in range(2):
        with pytest.raises(DiskError, match="its log is gone"):
            async with start():
                pass


async def test_sys_exit_in_a_handler_is_an_error_of_the_node(tmp_path):
    protocol = load_protocol(type("Exits", (Node,), {"on_start": lambda *_: sys.exit(0)}))
    peers = [f"127.0.0.1:{free_ports(1)[0]}"]
    with pytest.raises(RuntimeError, match="SystemExit"):
        async with serve(protocol, node=1, peers=peers, data_dir=tmp_path):
            pass


@dataclass
class Snapshot:
    registers: Registers
    undeclared = 0


class Snapshots(Node):
    def on_start(self, out, records):
        self.last = records[-1] if records else Snapshot(Registers())

    def on_request(self, out, request):
        if request.function == "read":
            out.reply(request.id, self.last.registers.values[0] + self.last.undeclared)
        else:
            self.last.registers.execute(out, request)
            self.last.undeclared, self.last.no_data = 100, lambda: None
            out.write(self.last, request.id)

    def on_durable(self, out, token):
        out.reply(token)


async def test_a_log_record_keeps_attributes_that_are_not_declared_fields_across_a_restart(
    tmp_path,
):
    peers = [f"127.0.0.1:{free_ports(1)[0]}"]
    for request, result in ((("write", 7), None), (("read",), 107)):
        async with (
            serve(load_protocol(Snapshots), node=1, peers=peers, data_dir=tmp_path),
            connect(peers) as client,
        ):
            assert await client.request(1, *request, timeout_s=60) == result


@pytest.mark.system
def test_a_node_started_by_lab_serve_answers_the_lab_request_command(tmp_path):
    group = ["--node", "1", "--peers", f"127.0.0.1:{free_ports(1)[0]}"]
    command = [sys.executable, "-m", "kube_actors", "lab", "serve", "abd", *group]

    def send_request(*words):
        result = CliRunner().invoke(main, ["lab", "request", *words, *group])
        return result.exit_code, result.output.splitlines()[-1].lower()

    with subprocess.Popen([*command, "--data-dir", tmp_path], stdout=subprocess.PIPE) as node:
        try:
            assert b"node 1 of 1 listens" in node.stdout.readline()
            assert send_request("write", "7")[0] == 0
            assert send_request("read") == (0, "7")
            assert send_request("cas", "7", "8") == (
                1,
                "error: the protocol supports only read, write",
            )
            assert send_request("cas", "null", "8") == send_request("cas", "7", "8")
            assert send_request("write")[0] == send_request("write", "null")[0] == 2
        finally:
            node.kill()


@pytest.mark.parametrize("effect", ["message", "record"])
async def test_a_value_that_cannot_be_encoded_gives_a_plain_error_message(tmp_path, effect):
    def on_start(self, out, records):
        if effect == "message":
            out.send(2, object())
        else:
            out.write(object(), None)

    protocol = load_protocol(type("Opaque", (Node,), {"on_start": on_start}))
    peers = [f"127.0.0.1:{port}" for port in free_ports(2)]
    with pytest.raises(LabError, match=f"a {effect} of Opaque is not data"):
        async with serve(protocol, node=1, peers=peers, data_dir=tmp_path):
            pass
