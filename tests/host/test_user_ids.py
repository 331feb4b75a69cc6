"""Subordinate IDs, as the real newuidmap and Podman map them for a user without root."""

import os
import re
import subprocess
import sys
import tempfile

import pytest

from tests.support.ordinary_user import as_user

pytestmark = pytest.mark.system("newuidmap", "podman")

MAPS = ("cat", "/proc/self/uid_map", "/proc/self/gid_map")
ENTER = f"""
import subprocess
from kube_actors.host import enter_user_namespace
print(enter_user_namespace(lambda: None), flush=True)
subprocess.run({MAPS})
"""
REMEDY = "from kube_actors.host.features import SUBORDINATE_IDS as f; print(f.obstacle())"
SEVERAL = "900000:1000 700000:65536 800000:10"


@pytest.fixture
def run():
    if os.geteuid():
        pytest.skip("only root can create another user")

    def output(ranges, *command):
        words = [*as_user(home, ranges=ranges), *command]
        return subprocess.check_output(words, cwd=home, text=True)

    with tempfile.TemporaryDirectory(dir="/tmp") as home:
        yield output


def outer_ranges(maps):
    return sorted(line.split()[1:] for line in maps.strip().splitlines())


def test_several_subordinate_id_ranges_are_mapped_as_the_suggested_unshare_command_maps_them(run):
    advice = "from kube_actors.host.user_ids import mapping_command; print(mapping_command())"
    command = run(SEVERAL, sys.executable, "-c", advice).split()
    expected = outer_ranges(run(SEVERAL, "env", "-u", "CONTAINER_HOST", *command, *MAPS))
    assert len(expected) == 2 * 4
    assert outer_ranges(run(SEVERAL, sys.executable, "-c", ENTER)) == expected


def test_overlapping_subordinate_id_ranges_are_mapped_without_losing_any_id(run):
    numbers = run("700000:1000 700000:65536", sys.executable, "-c", ENTER).split()
    assert sum(map(int, numbers[2::3])) == 2 * (1 + 65536)


def test_the_suggested_newgrp_command_makes_subordinate_id_mapping_work(run):
    check = f"{sys.executable} -c '{REMEDY}'"
    advice = run(SEVERAL, "sg", "second", "-c", check)
    group = re.search(r"run `newgrp (\w+)`", advice)[1]
    assert run(SEVERAL, "sg", "second", "-c", f'sg {group} -c "{check}"').strip() == ""
