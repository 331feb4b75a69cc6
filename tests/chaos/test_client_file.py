"""A client file is checked, loaded and called, plain or async, without a cluster."""

import sys
from contextlib import asynccontextmanager

import anyio
import pytest

from kube_actors import chaos
from kube_actors.chaos.run.clients.copies import Copy
from kube_actors.chaos.run.logs import Logs, lines_of
from kube_actors.host import HelperDied, raising_helper_death

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]

READ, WRITE = "def read(): return []\n", "def write(value): pass\n"


@pytest.fixture
def load(tmp_path):
    def read(source):
        (tmp_path / "client.py").write_text(source, encoding="utf-8")
        return chaos.read_client(tmp_path / "client.py")

    return read


@asynccontextmanager
async def copy_of(file, logs=None):
    async with anyio.create_task_group() as tasks:
        yield Copy("client/1", file, (), tasks, logs or Logs())
        tasks.cancel_scope.cancel()


def test_settings_of_a_client_file_are_read_without_running_the_file(load):
    file = load(f'#!{sys.executable}\nimport missing\nSETTLE = "30s"\nWATCH: int = 5\n')
    assert (file.settle_s, file.watch_s, file.interpreter) == (30, 5, sys.executable)


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("def write(", r"(?s)is not valid Python.*line 1"),
        ("\nSETTLE = 2 * 60", r"client.py:2: SETTLE: expected a constant duration"),
        ('WATCH = "soon"', r"client.py:1: WATCH: expected"),
        ("#!/no/python", "client.py:1: there is no interpreter /no/python"),
    ],
)
def test_an_error_in_a_client_file_is_reported_with_its_line_number(source, message, load):
    with pytest.raises(ValueError, match=message):
        load(source)


async def test_a_client_process_keeps_its_global_variables_until_one_of_its_calls_raises(
    load, tmp_path
):
    (tmp_path / "neighbour.py").write_text("PREFIX = b'got '", encoding="utf-8")
    file = load("""
import asyncio, neighbour
async def connect():
    global rows, loop
    rows, loop = [], asyncio.get_running_loop()
async def write(value):
    print("writing", value)
    assert asyncio.get_running_loop() is loop
    rows.append(neighbour.PREFIX + value.encode("ascii"))
async def read():
    for row in rows:
        yield row
""")
    logs = Logs()
    section = logs.new_section()
    async with copy_of(file, logs) as copy:
        assert await copy.call("write", ["a"], 60) == {}
        assert await copy.call("read", [], 60) == {"values": ["got a"]}
        rejection = await copy.call("write", ["é"], 60)
        assert await copy.call("read", [], 60) == {"values": []}
        assert await copy.call("read_member", ["10.0.0.1"], 60) == {"missing": True}
    assert rejection.reason == "raised UnicodeEncodeError"
    assert 'client.py", line 9, in write' in rejection.traceback
    assert "driver.py" not in rejection.traceback
    assert "writing a" in [text for _, _, text in lines_of([section], 0)]


async def test_a_client_call_that_hangs_times_out_and_the_next_call_gets_a_new_process(load):
    file = load(f"import time\n{READ}def write(v): time.sleep(600)")
    async with copy_of(file) as copy:
        assert await copy.call("read", [], 60) == {"values": []}
        assert (await copy.call("write", [""], 0.01)).reason == "timed out"
        assert await copy.call("read", [], 60) == {"values": []}


@pytest.mark.parametrize("before", ["pass", "subprocess.Popen(['sleep', '600'])"])
async def test_a_client_call_that_exits_its_own_process_fails_alone(before, load):
    file = load(f"import os, subprocess\n{READ}def write(v): {before}; os._exit(3)")
    async with copy_of(file) as copy:
        rejection = await copy.call("write", ["a"], 60)
        assert rejection.reason == "made the client file's process exit with code 3"
        assert await copy.call("read", [], 60) == {"values": []}


@pytest.mark.parametrize(
    ("write", "cause"),
    [
        ("print('busy'); os.kill(os.getpid(), 9)", "was killed by SIGKILL; its last output: busy"),
        ("subprocess.Popen(['sleep', '600']); os.kill(os.getpid(), 9)", "was killed by SIGKILL"),
        ("sys.modules['__main__'].json = None", "died with code 70.*AttributeError"),
    ],
    ids=["signal", "a child keeps its output open", "exception in the driver"],
)
async def test_the_death_of_a_client_process_is_an_error_instead_of_a_failed_call(
    write, cause, load
):
    file = load(f"import os, subprocess, sys\n{READ}def write(v): {write}")
    with pytest.raises(HelperDied, match=f"client.py {cause}"), raising_helper_death():
        async with copy_of(file) as copy:
            await copy.call("write", ["a"], 60)


@pytest.mark.parametrize(
    ("source", "function", "message"),
    [
        (READ, "write", r"must define the function write\(value\)"),
        (f"{READ}def write(): pass", "write", r"write\(\) must take one argument"),
        (f"{READ}def write(value): yield", "write", "is a generator"),
        (f"{READ}def write(value): stor(value)", "write", "(?s)line 2, in write.*NameError"),
        (f"{READ}{WRITE}SETTLE = WATCH = 90", "read", "SETTLE only once"),
        ("import no_such_library", "read", "(?s)No module named.*Install that module for"),
        (f"{WRITE}def read(): pass", "read", r"read\(\) returned None"),
        (f"{WRITE}def read(): return [('a',)]", "read", "return strings or bytes"),
    ],
)
async def test_a_broken_client_file_raises_an_error_instead_of_an_unknown_outcome(
    source, function, message, load
):
    async with copy_of(load(source)) as copy:
        with pytest.raises(chaos.BrokenClient, match=message):
            await copy.call(function, ["a"] if function == "write" else [], 60)


async def test_reloading_a_client_file_also_reloads_its_sibling_modules_but_not_libraries(
    load, tmp_path
):
    base = f"def connect():\n    global rows\n    rows = loads\n    rows.append('a')\n{WRITE}"
    (tmp_path / "base.py").write_text(f"loads = []\n{base}def read(): return rows", "utf-8")
    async with copy_of(load("from base import *")) as copy:
        for _ in range(2):
            assert await copy.call("read", [], 60, reload=True) == {"values": ["a"]}
    async with copy_of(load(f"from sqlite3 import connect\n{READ}{WRITE}")) as copy:
        assert await copy.call("read", [], 60) == {"values": []}
