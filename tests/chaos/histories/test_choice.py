"""The functions of a client file, and ``--model``, choose the workload."""

import pytest

from kube_actors import chaos
from kube_actors.chaos.plan import check_model

SET = "def write(value): pass\ndef read(): pass\n"
REGISTER = "def get(key): pass\nasync def put(key, value): pass\n"
LOCK = "def acquire(key, token): pass\ndef release(key, token): pass\n"


@pytest.fixture
def choose(tmp_path):
    def workload(source, model=""):
        (tmp_path / "client.py").write_text(source, encoding="utf-8")
        (tmp_path / "locks.py").write_text(f"from client import *\n{LOCK}", encoding="utf-8")
        client = chaos.read_client(tmp_path / "client.py")
        check_model(model, client)
        return chaos.Plan([], client=client, model=model).workload

    return workload


@pytest.mark.parametrize(
    ("source", "model", "workload"),
    [
        (SET, "", ""),
        (SET + REGISTER, "", ""),
        (SET + REGISTER, "cas-register", "register"),
        (SET, "lock", ""),
        (f"from library import read, store as write\n{REGISTER}", "", ""),
        ("from library import *", "", ""),
        (REGISTER, "", "register"),
        (REGISTER + LOCK, "lock", "lock"),
        (f"from requests import get, put\n{LOCK}", "", "lock"),
        ("from locks import *", "", "lock"),
        ("from locks import acquire, release", "", "lock"),
        ("if True:\n    def transact(steps): pass", "", "list-append"),
        ("def transact(steps): pass", "list-append/serializable", "list-append/serializable"),
        ("enqueue, dequeue = queue.put, queue.get", "", "queue"),
        ("generate = lambda: 1", "", "unique-ids"),
    ],
)
def test_the_workload(source, model, workload, choose):
    assert choose(source, model) == workload


@pytest.mark.parametrize(
    ("source", "model", "message"),
    [
        ("def get(key): pass", "", r"client.py: it defines get\(key\), so it must define put\("),
        (REGISTER + LOCK, "", "choose with --model register or lock"),
        (REGISTER, "queue", r"must define enqueue\(value\) and dequeue\(\)"),
        (REGISTER, "set", "are for --model register, not set"),
        (REGISTER, "list-append/snapshot", "unknown model.*list-append/snapshot-isolation"),
        (REGISTER, "none.py:Model", "none.py: no such file"),
    ],
)
def test_functions_that_do_not_fit_are_an_error(source, model, message, choose):
    with pytest.raises(ValueError, match=message):
        choose(source, model)
