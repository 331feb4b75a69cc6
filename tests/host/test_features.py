"""What a machine lacks is named, with its cost and its remedy."""

import os
import subprocess
import sys

import pytest

from kube_actors.host.features import FEATURES, namespaces
from kube_actors.host.user_ids import parse_ranges
from tests.namespaces import without_namespaces


def test_subordinate_ids_are_those_of_the_name_and_of_the_number_without_overlaps():
    text = "bob:1:9\nann:100:50\n# ann:1:1\n7:200:10\nann:149:9\nann:x:1\nann:300:0\nann\n"
    assert parse_ranges(text, ("ann", "7")) == [(100, 50), (200, 10)]


@pytest.mark.parametrize(
    ("setting", "value", "remedy"),
    [
        ("kernel.apparmor_restrict_unprivileged_userns", "1", "unprivileged_userns=0"),
        ("kernel.unprivileged_userns_clone", "0", "userns_clone=1"),
        ("kernel.unprivileged_userns_clone", "1", "--privileged"),
    ],
)
def test_the_remedy_is_for_the_setting_that_forbids(monkeypatch, setting, value, remedy):
    monkeypatch.setattr(namespaces, "sysctl", lambda name: value * (name == setting))
    monkeypatch.setattr(namespaces, "in_container", lambda: True)
    assert namespaces._denied("mount: denied").remedy.endswith(remedy)


def doctor(prefix):
    command = [*prefix, sys.executable, "-m", "kube_actors", "doctor"]
    return subprocess.check_output(command, text=True)


@pytest.mark.system("runc")
def test_the_doctor_finds_what_works_and_says_how_to_mend_the_rest():
    if os.geteuid() == 0:
        assert doctor(()).splitlines() == [f"yes  {each.name}" for each in FEATURES]
    output = doctor(without_namespaces())
    assert "no   mount and PID namespaces: unshare" in output
    assert "without it: no image runs" in output
    assert "to mend it: sudo sysctl user.max_user_namespaces=" in output
