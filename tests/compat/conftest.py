import tarfile
from pathlib import Path

import pytest

FOLDER = Path(__file__).parent / "releases"
ARCHIVES = sorted(FOLDER.glob("*.tar.xz"))
RELEASES = [path.name.partition(".")[0] for path in ARCHIVES]


def unpack(release, directory):
    with tarfile.open(FOLDER / f"{release}.tar.xz") as archive:
        archive.extraction_filter = getattr(tarfile, "tar_filter", None)
        archive.extractall(directory)
    return directory


@pytest.fixture(params=RELEASES)
def stored(request, tmp_path):
    """A directory with everything that `freeze.py` stored with one release."""
    return unpack(request.param, tmp_path)
