"""A session with an engine's streaming server, which the test plays."""

from functools import partial

import anyio
import pytest
from anyio.abc import SocketAttribute

from kube_actors.client.streaming import spdy
from kube_actors.node.runtimes.cri.session import CommandSession, streamed

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]


async def test_leaving_waits_until_the_engine_has_read_all_input() -> None:
    received, framer, data = bytearray(), spdy.Framer(), bytes(8 << 20)

    async def engine() -> None:
        async with await listener.accept() as stream:
            await stream.receive()
            await stream.send(b"HTTP/1.1 101 Switching Protocols\r\n\r\n")
            async for chunk in stream:
                for event in framer.feed(chunk):
                    match event:
                        case spdy.Opened(number):
                            await stream.send(framer.reply(number))
                        case spdy.Data():
                            received.extend(event.data)
                            await stream.send(spdy.data_frame(5, b"unread output"))
                        case spdy.Pinged(answer):
                            await stream.send(answer)

    with anyio.fail_after(60):
        async with (
            await anyio.create_tcp_listener(local_host="127.0.0.1") as listeners,
            anyio.create_task_group() as tasks,
        ):
            (listener,) = listeners.listeners
            tasks.start_soon(engine)
            url = f"http://127.0.0.1:{listener.extra(SocketAttribute.local_port)}/exec"
            async with streamed(url, partial(CommandSession, ["stdin", "stdout"])) as session:
                await session.write(data)
            assert len(received) == len(data)
