"""Unmodified Python programs on virtual time."""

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
from kube_actors.operators.report import describe
from kube_actors.simulation.in_process import epoch_of
from tests.operators.corpus import FOLDER
from tests.operators.scripts import script


async def print_time_and_randomness() -> None:
    names = [namespace.metadata.name async for namespace in lightkube.AsyncClient().list(Namespace)]
    began = time.time(), time.monotonic(), datetime.now(UTC)
    await asyncio.sleep(1)
    print(round(time.time() - began[0], 3), round(time.monotonic() - began[1], 3), began[2].date())
    print(names[0], len(asyncio.all_tasks()), await asyncio.to_thread(threading.get_ident))
    print(uuid.uuid4(), secrets.token_hex(), random.random(), datetime.now(UTC))
    await asyncio.Future()


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_an_operator_given_as_a_function_gets_seeded_time_and_randomness() -> None:
    before = dict(os.environ), time.monotonic, socket.socket.connect
    other, first, second = (
        run_once(OperatorTest(Program(print_time_and_randomness)), seed).log for seed in (2, 1, 1)
    )
    assert first == second
    assert first.splitlines()[:2] == ["1.0 1.0 2026-01-01", f"default 1 {threading.get_ident()}"]
    assert set(first.splitlines()[2].split()[:3]).isdisjoint(other.split())
    assert before == (dict(os.environ), time.monotonic, socket.socket.connect)


@pytest.mark.system
@pytest.mark.parametrize(
    ("operation", "message"),
    [
        (lambda: socket.create_connection(("127.0.0.1", 1)), "it blocks on a socket"),
        (lambda: threading.Event().wait(9), "waits for a thread"),
        (lambda: threading.Thread().start(), "called Thread.start"),
        (lambda: asyncio.start_server(print, port=0), "it listens"),
    ],
)
@pytest.mark.usefixtures("no_workloads")
def test_unsupported_call_is_reported_even_if_the_operator_swallows_the_error(
    operation: Any, message: str
) -> None:
    async def swallowing() -> None:
        with suppress(Exception):
            await operation()

    with pytest.raises(InvalidTest, match=message):
        run_once(OperatorTest(Program(swallowing)), 0)


FILE = """
import asyncio, httpx, sys
sys.stdout.reconfigure(line_buffering=True)
assert sys.modules["__main__"].httpx
asyncio.new_event_loop().run_until_complete(httpx.AsyncClient().get("http://example.com"))
"""


@pytest.mark.system
@pytest.mark.parametrize(
    ("text", "message"), [(FILE, "not in the simulated world"), ("raise SystemExit(3)", "Exit: 3")]
)
@pytest.mark.usefixtures("no_workloads")
def test_an_operator_given_as_a_python_file_runs_as_main_and_its_exit_reason_is_reported(
    folder: Path, text: str, message: str
) -> None:
    (folder / "o.py").write_text(text)
    assert message in describe(
        run_once(OperatorTest(Program(folder / "o.py")), 0).symptoms["alive"]
    )


def test_busy_looping_operator_violates_quiescence() -> None:
    async def spin() -> None:
        while True:  # noqa: ASYNC110
            await asyncio.sleep(0)

    assert "spins" in describe(run_once(OperatorTest(Program(spin)), 0).symptoms["quiescence"])


DIGESTS = """
import sys
from kube_actors.operators import search
from tests.operators.corpus import short_test
from tests.operators.clusters import without_workloads
def digest(name):
    test = short_test(name, fixed=True, without="idempotent")
    return search(test, seeds=map(int, sys.argv[1:])).digests[7]
print(digest("kopf_twice"))
with without_workloads():
    print(digest("kr8s_missed_deletion"), digest("client_half_done"))
"""


@pytest.mark.system
def test_a_runs_digest_depends_only_on_its_seed_and_not_on_earlier_runs_in_the_process() -> None:
    env = os.environ | {"PYTHONHASHSEED": "0"}
    digests = {
        subprocess.check_output(
            [sys.executable, "-c", DIGESTS, *seeds], cwd=FOLDER.parents[1], env=env
        )
        for seeds in ("7", "37")
    }
    assert len(digests) == 1


def test_each_seed_starts_the_virtual_clock_at_a_different_time_within_the_same_hour() -> None:
    starts_s = {epoch_of(seed) for seed in range(1000)}
    assert (len(starts_s), len({start_s // 3600 for start_s in starts_s})) == (1000, 1)


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_the_server_certificate_names_the_ip_address_if_the_client_sent_no_sni(
    folder: Path,
) -> None:
    main = """
    import socket
    TLS.check_hostname = False
    print(TLS.wrap_socket(socket.create_connection(("10.0.0.1", 443))).getpeercert())
    """
    assert "('IP Address', '10.0.0.1')" in run_once(OperatorTest(script(folder, main)), 0).log
