"""Simulated TCP and UDP under loss, partitions and dead hosts."""

import errno
from random import Random

import anyio
import pytest

from kube_actors.simulation.network import ANY_PORT, Fabric, Network, connect, listen
from kube_actors.simulation.network.tcp import BUFFER_BYTES
from tests.simulation.harness import FaultyFabric, running_timers

pytestmark = [pytest.mark.anyio, pytest.mark.both_loops]


@pytest.fixture
async def network():
    async with running_timers() as timers:
        network = Network(timers, FaultyFabric())
        network.add_host("10.0.0.1", "client")
        network.add_host("10.0.0.2", "server")
        yield network


async def connection(network):
    client, server = network.hosts.values()
    listener = listen(server, 80)
    return await connect(client, "server", 80), await listener.accept()


async def failure(stream):
    """Return the error that ends a stream, and the seconds until then."""
    began_s = anyio.current_time()
    with anyio.fail_after(9999), pytest.raises(anyio.BrokenResourceError) as caught:
        await stream.receive()
    return caught.value.__cause__.errno, round(anyio.current_time() - began_s)


@pytest.mark.system
@pytest.mark.parametrize("seed", range(10))
async def test_loss_and_reordering_never_damage_a_stream(network, seed):
    ends, random, received = await connection(network), Random(seed), {}
    network.fabric = FaultyFabric(seed, loss=0.2)
    sent = {end: [random.randbytes(3 ** random.randrange(13)) for _ in range(30)] for end in ends}

    async def write(end):
        for chunk in sent[end]:
            await end.send(chunk)
            await anyio.sleep(random.choice([0, 0.0001, 1]))
        await end.send_eof()

    async def read(end):
        async for chunk in end:
            received.setdefault(end, []).append(chunk)
            await anyio.sleep(random.choice([0, 2]))

    with anyio.fail_after(99_999):
        async with anyio.create_task_group() as tasks:
            for end in ends:
                tasks.start_soon(write, end)
                tasks.start_soon(read, end)
    intact = [b"".join(received[to]) == b"".join(sent[of]) for of, to in (ends, ends[::-1])]
    assert intact == [True, True]


async def test_a_sender_waits_for_a_reader_and_never_times_out(network):
    client, server = await connection(network)
    with anyio.move_on_after(9999):
        await client.send(bytes(9 * BUFFER_BYTES))
    await client.aclose()
    assert sum([len(chunk) async for chunk in server]) == 2 * BUFFER_BYTES


async def test_data_of_a_closed_socket_arrives_after_a_partition(network):
    client, server = await connection(network)
    network.fabric.muted = {client.socket.host}
    await client.send(b"late")
    await client.aclose()
    await anyio.sleep(30)
    network.fabric.muted = set()
    assert [chunk async for chunk in server] == [b"late"]
    assert round(anyio.current_time()) == 51, "the eighth retransmission"


async def test_a_dead_host_is_silent(network):
    client, server = await connection(network)
    server.socket.host.power_off()
    server.abort()
    with anyio.move_on_after(3600) as waiting:
        await client.receive()
    assert waiting.cancelled_caught
    await client.send(b"x")
    assert await failure(client) == (errno.ETIMEDOUT, 925)
    began_s = anyio.current_time()
    with pytest.raises(TimeoutError):
        await connect(client.socket.host, "10.0.0.2", 80)
    assert round(anyio.current_time() - began_s) == 127


async def test_a_restarted_host_resets_its_old_connections(network):
    client, server = await connection(network)
    server.socket.host.power_off()
    network.add_host("10.0.0.2")
    await client.send(b"x")
    assert await failure(client) == (errno.ECONNRESET, 0)


async def test_keepalive_finds_a_dead_host_and_leaves_a_live_one(network):
    client, server = await connection(network)
    client.socket.set_keepalive((10, 2, 3))
    await anyio.sleep(101)
    server.socket.host.power_off()
    assert await failure(client) == (errno.ETIMEDOUT, 9 + 2 * 3)


async def test_without_acknowledgements_data_arrives_once_and_its_sender_times_out(network):
    client, server = await connection(network)
    network.fabric.muted, client.socket.user_timeout_s = {server.socket.host}, 20
    await client.send(b"x")
    assert await failure(client) == (errno.ETIMEDOUT, 20)
    assert await server.receive() == b"x"


async def test_other_hosts_do_not_reach_a_loopback_listener(network):
    client, server = network.hosts.values()
    listener = server.stream()
    listener.bind(("127.0.0.1", 80))
    listener.listen()
    with pytest.raises(ConnectionRefusedError):
        await connect(client, "server", 80)
    assert (await connect(server, "localhost", 80)).socket.is_connected


class OneService(Fabric):
    def route(self, source, protocol, to):
        return ("10.0.0.2", 5353) if to == ("10.96.0.1", 53) else None


async def test_a_translated_flow_shows_each_end_its_own_view(network):
    (client, server), network.fabric = network.hosts.values(), OneService()
    listener = listen(server, ANY_PORT)
    assert (await connect(client, "10.96.0.1", 53)).socket.peer == ("10.96.0.1", 53)
    assert (await listener.accept()).socket.local == ("10.0.0.2", 5353)
    asking, answering = client.datagram(), server.datagram()
    answering.bind(("", 5353))
    answering.on_change = lambda: answering.sendto(*answering.recvfrom(9))
    for data in b"one", b"two":
        asking.sendto(data, ("10.96.0.1", 53))
        await anyio.sleep(1)
        assert asking.recvfrom(9) == (data, ("10.96.0.1", 53))
