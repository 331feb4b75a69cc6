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
def test_the_workload_is_chosen_from_the_client_files_functions_and_the_model_option(
    source, model, workload, choose
):
    assert choose(source, model) == workload


@pytest.mark.parametrize(
    "source",
    [
        "from store import *",
        "from store import cas, connect",
        "from store import connect\ncas: object = print",
        "from store import connect\nfrom library import cas",
    ],
)
def test_client_functions_are_found_even_if_imported_from_a_package_or_assigned_to_a_name(
    source, tmp_path
):
    (tmp_path / "store").mkdir()
    files = {
        "client.py": source,
        "store/__init__.py": "from .atomic import cas, connect",
        "store/atomic.py": "from . import *\ndef cas(k, old, new): pass\ndef connect(ip): pass",
    }
    for name, text in files.items():
        (tmp_path / name).write_text(text, encoding="utf-8")
    client = chaos.read_client(tmp_path / "client.py")
    assert "cas" in client.functions
    assert client.takes_address


@pytest.mark.parametrize(
    ("source", "model", "message"),
    [
        ("def get(key): pass", "", r"the file defines get\(key\), so it must define put\("),
        (REGISTER + LOCK, "", "choose --model register or lock"),
        (REGISTER, "queue", r"must define enqueue\(value\) and dequeue\(\)"),
        (REGISTER, "set", "fit --model register, not set"),
        (REGISTER, "list-append/snapshot", "unknown model.*list-append/snapshot-isolation"),
        (REGISTER, "none.py:Model", "none.py: no such file"),
    ],
)
def test_a_client_file_whose_functions_do_not_match_exactly_one_workload_is_rejected(
    source, model, message, choose
):
    with pytest.raises(ValueError, match=message):
        choose(source, model)
