"""Hasty administration of masters in processes of their own loses no acknowledged write."""

import shutil
import time

import pytest

from tests.cluster.test_up import invoke
from tests.processes.masters import PATIENCE_S, Masters
from tests.processes.test_master_replacement import Growing, store, wait_members
from tests.processes.writing import Writing, stored
from tests.support.polling import pause

pytestmark = [pytest.mark.real_time, pytest.mark.system]


def insist(command, wanted=lambda done: done.returncode == 0):
    until_s = time.monotonic() + PATIENCE_S
    while not wanted(done := command()):
        assert time.monotonic() < until_s, done
        pause()


def start_all(masters):
    for process in [masters.start(name) for name in masters.names]:
        process.wait_line("export KUBECONFIG")


def test_all_masters_are_rebuilt_at_once_and_then_restored_from_one_directory(tmp_path):
    def offline(*arguments):
        done = invoke("store", *arguments, cwd=tmp_path)
        assert done.returncode == 0, done.stderr

    with Masters(tmp_path) as masters:
        with Writing(masters, masters.names, "w") as writing:
            writing.wait_more(5)
            for name in masters.names:
                masters.processes[name].kill()
                offline("rebuild", f"{name}/store")
            start_all(masters)
            for process in masters.processes.values():
                process.wait_line("is rebuilt as member")
            insist(
                lambda: store(masters, "m1", "members"),
                lambda done: done.stdout.count("voter") == 3,
            )
            masters.processes["m1"].kill()
            writing.wait_more(5)
            for name in ("m2", "m3"):
                masters.processes[name].kill()
        offline("snapshot", "save", "rescue", "--data-dir", "m3")
        for name in masters.names:
            shutil.rmtree(tmp_path / name)
            offline("snapshot", "restore", "rescue", "--one", "--data-dir", name)
        start_all(masters)
        api = masters.api("m1")
        assert stored(api, "w") >= set(writing.acknowledged)
        api.close()


def test_masters_that_were_away_learn_from_one_that_they_never_knew(tmp_path):
    with Growing(tmp_path) as masters:
        masters.processes["m1"].kill()
        masters.leader("m2", "m3")
        insist(lambda: store(masters, "m2", "add", "m4"))
        masters.joining("m4").wait_line("export KUBECONFIG")
        insist(lambda: store(masters, "m4", "move-leader", "4"))
        masters.start("m1").wait_line("export KUBECONFIG")
        for name in ("m3", "m2"):
            masters.processes[name].kill()
            insist(lambda name=name: store(masters, "m4", "remove", "--yes", name[1]))
        api = masters.api("m1")
        wait_members(api, [(1, "m1", False), (4, "m4", False)])
        api.close()
        assert masters.start("m3").wait() == 0
