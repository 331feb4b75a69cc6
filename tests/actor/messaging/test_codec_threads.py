"""Messages are read in threads too: two may meet a class for the first time at the same moment."""

import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from kube_actors.actor.message import tag_of
from kube_actors.actor.messaging.codec import Codec
from kube_actors.store import Txn

THREADS, ROUNDS = 4, 40


@pytest.fixture
def frequent_thread_switches() -> Iterator[None]:
    before = sys.getswitchinterval()
    sys.setswitchinterval(1e-5)
    yield
    sys.setswitchinterval(before)


@pytest.mark.usefixtures("frequent_thread_switches")
def test_concurrent_codec_compilation_is_thread_safe() -> None:
    barrier = threading.Barrier(THREADS)
    with ThreadPoolExecutor(THREADS) as pool:
        for _ in range(ROUNDS):
            codec = Codec()

            def compile_codec(number: int, codec: Codec = codec) -> object:
                barrier.wait(120.0)
                if number % 2:
                    return codec.decoder(tag_of(Txn))
                return codec.encoder(Txn)

            for future in [pool.submit(compile_codec, number) for number in range(THREADS)]:
                future.result(120.0)
