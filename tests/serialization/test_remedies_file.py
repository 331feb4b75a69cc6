"""A run replaces the remedies of an earlier one only if nobody has made them their own."""

from pathlib import Path

import pytest

from kube_actors.serialization import write_remedies


@pytest.fixture
def path(tmp_path):
    return write_remedies(tmp_path / "out" / "remedies.yaml", "seconds: 5\n")


def test_unchanged_remedies_are_replaced(path):
    (path.parent / "kustomization.yaml").write_text("patches: [{path: my-remedies.yaml}]")
    assert write_remedies(path, "new: 1\n") == path
    assert path.read_text().endswith("\nnew: 1\n")


def test_edited_remedies_stay_under_either_name(path):
    edited = path
    for name in ("remedies.kube-actors.yaml", "remedies.kube-actors-2.yaml"):
        edited.write_text(text := edited.read_text() + "mine: 1\n")
        written = write_remedies(path, "new: 1\n")
        assert (written.name, edited.read_text()) == (name, text)
        edited = written


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("out/kustomization.yaml", "patches: [{path: remedies.yaml}]"),
        ("Kustomization", "patchesStrategicMerge:\n- './out/remedies.yaml'"),
    ],
)
def test_remedies_that_a_kustomization_applies_stay(name, text, path, tmp_path):
    Path(tmp_path, name).write_text(text)
    assert write_remedies(path, "seconds: 5\n") == path
    assert write_remedies(path, "new: 1\n") != path
    assert "seconds: 5" in path.read_text()
