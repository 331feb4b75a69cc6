"""``images load`` takes what each builder writes, from a file, a directory or a pipe."""

import bz2
import gzip
import json
import lzma
from contextlib import closing

import pytest
from click.testing import CliRunner

from kube_actors.cli import main
from kube_actors.node.images import BadImage, load
from tests.node.real.archives import digest, layout, tar

LAYER = tar(("a", b"1"))
CONFIG = json.dumps({"rootfs": {"diff_ids": [digest(LAYER)]}}).encode()
OCI = layout("shop:dev", LAYER)


def listing(config, layer, tags=("shop:dev",)):
    return json.dumps([{"Config": config, "RepoTags": tags, "Layers": [layer]}]).encode()


BUILDERS = {
    "docker before 25": {
        "c.json": CONFIG,
        "1/layer.tar": LAYER,
        "2/layer.tar": "../1/layer.tar",
        "manifest.json": listing("c.json", "2/layer.tar"),
    },
    "names only in the index": OCI | {"manifest.json": listing(*list(OCI)[:2], None)},
    "podman": {
        "c.json": CONFIG,
        "l.tar": LAYER,
        "manifest.json": listing("c.json", "l.tar", ["localhost/shop:dev"]),
    },
    "kaniko, ko and crane": {
        digest(CONFIG): CONFIG,
        "l.tar.gz": gzip.compress(LAYER),
        "manifest.json": listing(digest(CONFIG), "l.tar.gz"),
    },
    "nix": {
        "./c.json": CONFIG,
        "./l/layer.tar": LAYER,
        "./manifest.json": listing("./c.json", "l/layer.tar"),
    },
    "buildx": OCI,
}


def content(store):
    with closing(store.open("shop:dev")) as image:
        return image.find("a").read_bytes()


@pytest.mark.parametrize("builder", BUILDERS)
@pytest.mark.parametrize("pack", [bytes, gzip.compress, bz2.compress, lzma.compress])
def test_an_archive_is_loaded_from_a_pipe(store, builder, pack):
    archive = pack(tar(*BUILDERS[builder].items()))
    result = CliRunner().invoke(main, ["images", "load"], input=archive)
    assert (result.exit_code, content(store)) == (0, b"1"), result.output


def test_the_directory_of_skopeo_is_loaded_under_a_given_name(store, tmp_path):
    *blobs, manifest, _, _ = OCI.items()
    for path, data in (*blobs, ("manifest.json", manifest[1])):
        (tmp_path / path.rpartition("/")[2]).write_bytes(data)
    with pytest.raises(BadImage, match="--name"):
        load(store, tmp_path)
    load(store, tmp_path, "shop:dev")
    assert content(store) == b"1"


@pytest.mark.parametrize(
    ("data", "problem"),
    [
        (b"", "empty"),
        (b"Error: no such image", "not a tar archive"),
        (LAYER, "not `docker export`"),
        (tar(("manifest.json", listing("c.json", "l.tar"))), "archive lacks c.json"),
        (lzma.compress(tar(*OCI.items()))[:-40] + bytes(40), "standard input: "),
    ],
    ids=range(5),
)
def test_anything_else_is_explained_and_stores_nothing(store, data, problem):
    result = CliRunner().invoke(main, ["images", "load", "-"], input=data)
    assert (result.exit_code, problem in result.output, store.names()) == (1, True, {})
