"""The table of Kubernetes versions, and the parser of a version."""

import re
from pathlib import Path

import pytest

import kube_actors
from kube_actors.api import BUILTIN, DEFAULT_RELEASE, release_of, releases


@pytest.mark.parametrize(
    ("text", "version"), [("1.34", "v1.34.0"), ("v1.37", "v1.37.0"), ("1.35.12", "v1.35.12")]
)
def test_a_version_may_have_a_v_and_a_patch_number(text, version):
    assert str(release_of(text)) == version


@pytest.mark.parametrize("value", ["1.33", "1.38.0", "1.360", "2.0", "", "latest", "1.36.x", 1.36])
def test_another_version_is_refused_by_name(value):
    with pytest.raises(ValueError, match=re.escape(str(value).removesuffix(".0")) or "''"):
        release_of(value)


def test_the_table_names_only_kinds_that_exist():
    named = {kind for each in releases._ADDED_IN.values() for kind in each.kinds.split()}
    assert named <= {kind.kind for kind in BUILTIN.all()}


def test_every_gate_of_the_table_is_read_somewhere():
    files = {*Path(kube_actors.__file__).parent.rglob("*.py")} - {Path(releases.__file__)}
    source = "".join(path.read_text(encoding="utf-8") for path in files)
    assert {gate for gate in DEFAULT_RELEASE.gates if f'"{gate}"' not in source} == set()
