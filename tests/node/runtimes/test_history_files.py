"""The histories of real containers are merged in an order that real time allows."""

import json
from random import Random

import anyio
import pytest

from kube_actors import Cluster, PythonImage
from kube_actors.checkers.linearizability import Linearizability, Register, check, read_history
from kube_actors.node.runtimes.history_files import HistoryFiles
from tests.node.runtimes.programs.pods import pod, python, termination

pytestmark = pytest.mark.linux("real pods")


def line(kind, function, value, process=0):
    return json.dumps({"process": process, "type": kind, "f": function, "value": value}) + "\n"


def append(folder, text):
    with (folder / "history.jsonl").open("a", encoding="utf-8") as file:
        file.write(text)


def verdict(history):
    return check(read_history(history), Register()).verdict


@pytest.fixture
def folders(tmp_path):
    paths = [tmp_path / f"default_client-{number}_main_0" for number in range(3)]
    for path in paths:
        path.mkdir()
    return paths


@pytest.mark.parametrize("seed", range(30))
def test_no_timing_of_reads_and_writes_invents_a_violation(folders, seed):
    random, files = Random(seed), HistoryFiles()
    register = [None]

    def client(folder, buffers):
        held = ""
        for number in range(20):
            value = f"{folder.name}/{number}" if random.random() < 0.5 else None
            function = "write" if value else "read"
            for kind in ("invoke", "ok"):
                held += line(kind, function, value)
                if not buffers:
                    append(folder, held)
                    held = ""
                yield
                if kind == "invoke":
                    value = register[0] = value or register[0]
                    yield
        append(folder, held)

    clients = [client(folder, seed % 3 == 0 and folder is folders[0]) for folder in folders]

    def while_clients_run():
        for folder in folders:
            for _ in range(random.choice((0, 0, 0, 1, 2, 9))):
                next(random.choice(clients), None)
            yield folder

    for _ in range(200):
        files.read(while_clients_run())
        if seed % 3 and random.random() < 0.1 and '"invoke"' in files.merged():
            assert verdict(files.merged()) is Linearizability.LINEARIZABLE
    assert files.merged().count("\n") == 120
    assert verdict(files.merged()) is Linearizability.LINEARIZABLE


@pytest.mark.parametrize(
    ("passes", "expected"), [(2, Linearizability.NOT), (0, Linearizability.LINEARIZABLE)]
)
def test_a_stale_read_is_found_if_a_pass_separates_it_from_the_write(folders, passes, expected):
    files = HistoryFiles()
    for folder, function, value in ((folders[0], "write", 1), (folders[1], "read", None)):
        for kind in ("invoke", "ok"):
            append(folder, line(kind, function, value))
            for _ in range(passes):
                files.read(folders)
    files.read(folders)
    files.read(folders)
    assert verdict(files.merged()) is expected


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ((line("invoke", "write", 1) + line("ok", "write", 1)) * 100, "client-1 buffers"),
        ("[]\n", "client-1: expected a JSON object"),
        ("", "client-1: .* truncated"),
    ],
    ids=["buffered", "malformed", "truncated"],
)
def test_a_file_that_cannot_be_merged_is_an_error_that_names_its_pod(folders, text, problem):
    files = HistoryFiles()
    append(folders[0], line("invoke", "read", None))
    append(folders[1], "\n")
    files.read(folders)
    (folders[1] / "history.jsonl").write_text(text and f"\n{text}", encoding="utf-8")
    files.read(folders)
    with pytest.raises(ValueError, match=problem):
        files.merged()


CLIENT = """
history = open(os.environ["KUBE_ACTORS_HISTORY"], "a", buffering=1)
for text in {lines!r}:
    history.write(text)
    time.sleep(0.5)
"""


@pytest.mark.system
def test_a_stale_read_by_another_real_pod_is_found(tmp_path):
    (tmp_path / "image").mkdir()

    async def main():
        async with Cluster(1, 2, images={"app": PythonImage(tmp_path / "image")}) as cluster:
            for function, value in (("write", 1), ("read", None)):
                lines = [line(kind, function, value) for kind in ("invoke", "ok")]
                await cluster.client.apply(pod(function, python(CLIENT.format(lines=lines))))
                await termination(cluster, function)
        return cluster.properties.history()

    assert verdict(anyio.run(main)) is Linearizability.NOT
