"""A member's identity is durable once it is kept."""

import os
from pathlib import Path

import pytest

from kube_actors.store.disk import identity


def test_the_directory_is_synced_after_the_file_has_its_name(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    synced: list[list[str]] = []
    monkeypatch.setattr(identity, "sync_directory", lambda path: synced.append(os.listdir(path)))
    identity.IdentityFile(tmp_path).keep(identity.Identity())
    assert synced == [[identity.FILE_NAME]]
