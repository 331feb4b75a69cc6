import shutil
import tarfile
from functools import cache
from pathlib import Path

import pytest

FOLDER = Path(__file__).parent / "releases"
RELEASES = [
    "96f4fcb8",
    "5208e456",
    "ebf3a89b",
    "23a51a1a",
    "5ce229a0",
    "ed526687",
    "2ce96dc7",
    "f41aba39",
]
"""The oldest first."""


def since(release):
    return RELEASES[RELEASES.index(release) :]


def unpack(release, directory, suffixes=""):
    with tarfile.open(FOLDER / f"{release}.tar.xz") as archive:
        archive.extraction_filter = getattr(tarfile, "tar_filter", None)
        archive.extractall(directory, (each for each in archive if each.name.endswith(suffixes)))
    return directory


@pytest.fixture(params=RELEASES)
def stored(request, unpacked, tmp_path):
    """A directory with everything that `freeze.py` stored with one release."""
    return shutil.copytree(unpacked(request.param), tmp_path, dirs_exist_ok=True)


@pytest.fixture(scope="session")
def unpacked(tmp_path_factory):
    """Return a release's directory, which all tests share and none may change."""
    return cache(lambda release: unpack(release, tmp_path_factory.mktemp("release")))


@pytest.fixture(params=RELEASES)
def read_only(request, unpacked):
    """What `stored` gives, for a test that changes nothing."""
    return unpacked(request.param)


@pytest.fixture
def pki(read_only, tmp_path):
    """A copy of a release's PKI directory."""
    return shutil.copytree(read_only / "pki", tmp_path / "pki")
