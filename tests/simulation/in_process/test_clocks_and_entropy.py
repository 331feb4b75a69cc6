"""Clocks and randomness follow the run, through references that were taken before it."""

import calendar
import logging
import os
import pickle
import random
import secrets
import ssl
import sys
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, date, datetime
from pathlib import Path
from threading import Event
from typing import Any

import anyio
import pytest
import time_machine

from kube_actors.cluster import EPOCH_S
from kube_actors.simulation.determinism import Livelock, Nondeterminism
from kube_actors.simulation.in_process import state

DAY_S = 86_400
WALL = {
    "time": time.time,
    "time_ns": lambda read=time.time_ns: read() / 1e9,
    "gmtime": lambda read=time.gmtime: calendar.timegm(read()),
    "strftime": lambda read=time.strftime: time.mktime(time.strptime(read("%c"), "%c")),
    "now": lambda: datetime.now(tz=UTC).timestamp(),
    "bound now": lambda read=datetime.now: read(UTC).timestamp(),
    "bound utcnow": lambda read=datetime.utcnow: read().replace(tzinfo=UTC).timestamp(),
    "today": lambda: datetime.today().timestamp(),
    "log record": lambda: logging.makeLogRecord({}).created,
}
STEADY = {"monotonic": time.monotonic, "perf_counter": time.perf_counter}
RANDOM = {
    "urandom": lambda read=os.urandom: read(8),
    "random": random.random,
    "randint": lambda: random.randint(0, 2**60),
    "Random()": lambda: random.Random().random(),
    "SystemRandom": random.SystemRandom().random,
    "reseeded": lambda: (random.seed(), random.random()),
    "secrets": secrets.token_hex,
    "uuid1": uuid.uuid1,
    "uuid4": uuid.uuid4,
    "OpenSSL": lambda: ssl.RAND_bytes(8),
}


async def read_tomorrow(sources: dict[str, Any]) -> dict[str, Any]:
    await anyio.sleep(DAY_S)
    return {name: read() for name, read in sources.items()}


def test_every_clock_reads_virtual_time_and_is_restored(run: Any) -> None:
    before_s = time.time()
    assert run(read_tomorrow, WALL) == dict.fromkeys(WALL, EPOCH_S + DAY_S)
    assert run(read_tomorrow, STEADY) == dict.fromkeys(STEADY, DAY_S)
    assert before_s <= WALL["bound now"]() + 1e-3
    assert time.time.__self__ is time
    assert type(date.today) is type(len)


def test_the_seed_decides_every_source_of_randomness(run: Any) -> None:
    first, same_seed, other_seed = (run(read_tomorrow, RANDOM, seed=seed) for seed in (1, 1, 2))
    assert first == same_seed
    assert [name for name in RANDOM if first[name] == other_seed[name]] == []


def test_import_time_entropy_does_not_shift_later_random_values(
    run: Any, tmp_path: Path, monkeypatch
) -> None:
    (tmp_path / "draws_on_import.py").write_text("import os\nKEY = os.urandom(8)\n")
    monkeypatch.syspath_prepend(tmp_path)

    async def main() -> bytes:
        __import__("draws_on_import")
        return os.urandom(8)

    assert run(main) == run(main)
    del sys.modules["draws_on_import"]


def test_thread_outside_the_run_keeps_the_real_clock_and_rng(run: Any) -> None:
    begun = Event()
    done = Event()

    def bystander() -> float:
        begun.wait()
        random.random(), random.randint(0, 9), os.urandom(8)
        try:
            return datetime.now(UTC).timestamp()
        finally:
            done.set()

    async def main() -> Any:
        begun.set()
        done.wait()
        return random.random(), os.urandom(8)

    with ThreadPoolExecutor() as pool:
        reading = pool.submit(bystander)
        assert run(main) == run(main)
    assert reading.result() == pytest.approx(time.time(), abs=600)


def test_redirected_functions_still_raise_and_pickle(run: Any) -> None:
    async def main() -> None:
        with pytest.raises(TypeError):
            time.gmtime("noon")
        assert pickle.loads(pickle.dumps(time.time)) is time.time
        with pytest.raises(Nondeterminism, match="time-machine"), time_machine.travel(0):
            pass

    run(main)


def test_a_busy_loop_on_the_clock_is_a_livelock(run: Any, monkeypatch) -> None:
    monkeypatch.setattr(state, "READS_MAX", 100)

    async def main() -> None:
        while time.monotonic() < 1:
            pass

    with pytest.raises(Livelock, match="busy loop"):
        run(main)
