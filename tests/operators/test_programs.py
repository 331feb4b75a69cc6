"""Programs that know nothing of us, on virtual time."""

import asyncio
import os
import random
import secrets
import socket
import subprocess
import sys
import threading
import time
import uuid
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import lightkube
import pytest
from lightkube.resources.core_v1 import Namespace

from kube_actors.operators import InvalidTest, OperatorTest, Program, run_once
from tests.operators.corpus import FOLDER


async def curious() -> None:
    names = [each.metadata.name async for each in lightkube.AsyncClient().list(Namespace)]
    began = time.time(), time.monotonic(), datetime.now(UTC)
    await asyncio.sleep(1)
    print(round(time.time() - began[0], 3), round(time.monotonic() - began[1], 3), began[2].date())
    print(names[0], len(asyncio.all_tasks()), await asyncio.to_thread(threading.get_ident))
    print(uuid.uuid4(), secrets.token_hex(), random.random(), datetime.now(UTC))
    await asyncio.Future()


def test_time_and_chance_are_the_seeds_and_it_is_alone_in_its_loop() -> None:
    before = dict(os.environ), time.monotonic, socket.socket.connect
    other, first, second = (
        run_once(OperatorTest(Program(curious)), seed).log for seed in (2, 1, 1)
    )
    assert first == second
    assert first.splitlines()[:2] == ["1.0 1.0 2026-01-02", f"default 1 {threading.get_ident()}"]
    assert set(first.splitlines()[2].split()[:3]).isdisjoint(other.split())
    assert before == (dict(os.environ), time.monotonic, socket.socket.connect)


@pytest.mark.parametrize(
    ("deed", "said"),
    [
        (lambda: socket.create_connection(("127.0.0.1", 1)), "it blocks on a socket"),
        (lambda: threading.Event().wait(9), "waits for a thread"),
        (lambda: threading.Thread().start(), "called Thread.start"),
        (lambda: asyncio.start_server(print, port=0), "it listens"),
    ],
)
def test_what_cannot_be_here_is_refused_though_it_is_swallowed(deed: Any, said: str) -> None:
    async def swallowing() -> None:
        with suppress(Exception):
            await deed()

    with pytest.raises(InvalidTest, match=said):
        run_once(OperatorTest(Program(swallowing)), 0)


FILE = """
import asyncio, httpx, sys
sys.stdout.reconfigure(line_buffering=True)
assert sys.modules["__main__"].httpx
asyncio.new_event_loop().run_until_complete(httpx.AsyncClient().get("http://example.com"))
"""


@pytest.mark.parametrize(
    ("text", "said"), [(FILE, "not in the simulated world"), ("raise SystemExit(3)", "Exit: 3")]
)
def test_a_file_is_a_process_of_its_own(tmp_path: Path, text: str, said: str) -> None:
    (tmp_path / "o.py").write_text(text)
    assert said in run_once(OperatorTest(Program(tmp_path / "o.py")), 0).violations["alive"].text


def test_one_that_spins_ends_its_run() -> None:
    async def spin() -> None:
        while True:  # noqa: ASYNC110
            await asyncio.sleep(0)

    assert "spins" in run_once(OperatorTest(Program(spin)), 0).violations["quiescence"].text


DIGESTS = """
import sys
from kube_actors.operators import search
from tests.operators.corpus import trial
for name in ("kopf_twice", "kr8s_missed_deletion", "client_half_done"):
    print(search(trial(name, mended=True), seeds=map(int, sys.argv[1:])).digests[7])
"""


@pytest.mark.soak
def test_a_seed_is_the_same_run_in_another_process_and_after_other_seeds() -> None:
    env = os.environ | {"PYTHONHASHSEED": "0"}
    said = {
        subprocess.check_output(
            [sys.executable, "-c", DIGESTS, *seeds], cwd=FOLDER.parents[1], env=env
        )
        for seeds in ("7", "37")
    }
    assert len(said) == 1
