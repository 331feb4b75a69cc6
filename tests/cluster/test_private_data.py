"""Everything that a cluster keeps is its owner's alone, in a process without a umask."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from kube_actors.cluster import Cluster
from kube_actors.cluster.processes import PkiDirectory

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]


@pytest.fixture(autouse=True)
def no_umask() -> Iterator[None]:
    before = os.umask(0)
    yield
    os.umask(before)


def open_to_others(directory: Path) -> list[str]:
    """Name what others may reach: what lies below a closed directory they may not."""
    found = []
    for path in sorted(directory.iterdir()):
        if not path.is_symlink() and path.stat().st_mode & 0o077:
            found.append(str(path))
        elif path.is_dir() and not path.is_symlink() and path.name != "pods":
            found += open_to_others(path)
    return found


@pytest.mark.linux("real pods")
async def test_a_clusters_directory_its_keys_its_kubeconfig_and_its_nodes(tmp_path: Path) -> None:
    data = tmp_path / "deep" / "data"
    async with Cluster(masters=1, nodes=1, isolation="auto", data_dir=data) as cluster:
        cluster.write_kubeconfig(tmp_path / "config" / "kubeconfig")
        assert (data / "nodes" / "node-1" / "pods").is_dir()
        assert (data / "pki" / "ca.key").exists()
        assert list((data / "store").rglob("log-*"))
        assert open_to_others(tmp_path) == []


async def test_a_directory_of_certificates(tmp_path: Path) -> None:
    pki = PkiDirectory.create(tmp_path / "a" / "pki", block=9, now_s=1.8e9, entropy=os.urandom)
    pki.issue("m1", ("127.0.0.1",), now_s=1.8e9, entropy=os.urandom)
    assert open_to_others(tmp_path) == []
