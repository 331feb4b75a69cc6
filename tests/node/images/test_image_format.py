"""The OCI image format: platforms, nested indexes, media types, stop signals and whiteouts."""

import tarfile
from contextlib import closing

import orjson
import pytest

from kube_actors.node.images import BadImage, load
from kube_actors.node.images.platforms import rank
from tests.node.images.mock_registry import OWN, Content, pulled
from tests.node.real.archives import layout, saved, tar
from tests.node.real.test_images import files_of

OTHER = {"os": "linux", "architecture": "s390x"}
UNKNOWN = {"os": "unknown", "architecture": "unknown"}


@pytest.mark.parametrize(
    ("machine", "runs", "does_not_run"),
    [
        ("x86_64", "amd64 386", "amd64/v2 amd64/v3 arm64"),
        ("x86_64", "X86_64/v1 i386", "unknown"),
        ("aarch64", "arm64/v8 arm/v8 arm arm/v6 arm/5", "arm64/v9 amd64"),
        ("arm64", "aarch64 armhf armel", "386"),
        ("armv7l", "arm/v7 arm/v6", "arm/v8 arm64"),
    ],
)
def test_platforms_are_ranked_best_first(machine, runs, does_not_run):
    def ranks(texts, os="linux"):
        pairs = (text.partition("/") for text in texts.split())
        return [rank({"os": os, "architecture": a, "variant": v}, machine) for a, _, v in pairs]

    assert ranks(runs)[0] == 0
    assert ranks(runs) == sorted(set(ranks(runs)))
    assert {*ranks(does_not_run), *ranks(runs, "windows")} == {None}


def test_the_exact_platform_wins_wherever_it_stands_in_the_index(store, serve):
    content = Content()
    content.index(
        content.image(b"no platform"),
        content.image(b"attestation") | {"platform": UNKNOWN},
        content.image(b"newer CPU") | {"platform": OWN | {"variant": "v9"}},
        content.put("future.v1+json", b"?") | {"platform": OWN},
        content.image(b"own") | {"platform": OWN},
    )
    assert pulled(store, serve(content.respond).host) == b"own"


def test_nested_indexes_are_searched_and_configs_stand_in_for_platforms(store, serve):
    content = Content()
    content.index(
        content.index(content.image(b"other") | {"platform": OTHER}),
        content.image(b"signature", config=content.put("empty.v1+json", {})),
        content.index(content.image(b"other", OTHER), content.image(b"own")),
    )
    assert pulled(store, serve(content.respond).host) == b"own"


def test_blobs_that_are_no_layers_are_skipped(store, serve):
    content = Content()
    content.image(more_layers=[content.put("note", b"?")])
    assert pulled(store, serve(content.respond).host) == b"a"


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (
            lambda c: c.index(c.image() | {"platform": OTHER}),
            "no image is available for .*, only linux/s390x",
        ),
        (lambda c: c.put("manifest", {"schemaVersion": 1}), "schema 1 is not supported"),
        (lambda c: c.image(config=c.put("chart", {})), "artifact of type .*chart"),
        (lambda c: c.image(layers=[c.put("layer.v1.tar+encrypted", b"")]), "encrypted"),
    ],
)
def test_what_cannot_run_is_named(store, serve, make, message):
    make(content := Content())
    with pytest.raises(BadImage, match=message):
        pulled(store, serve(content.respond).host)


def test_a_layout_with_several_platforms_loads_this_machines(store, tmp_path):
    content = Content()
    offered = {b"own": OWN, b"other": OTHER, b"attestation": UNKNOWN}
    entries = [content.image(text) | {"platform": each} for text, each in offered.items()]
    files = {f"blobs/{name.replace(':', '/')}": data for name, data in content.items()}
    files["index.json"] = orjson.dumps({"manifests": entries})
    assert load(store, saved(tmp_path / "a", files), "x:1") == ["docker.io/library/x:1"]
    with closing(store.open("x:1")) as image:
        assert (image.root / "a").read_bytes() == b"own"


def test_every_form_of_a_stop_signal_is_read(store, tmp_path):
    forms = {"quit": 3, "9": 9, "SIGIOT": 6, "SIGRTMIN+3": 37, "RTMAX-1": 63, "RTMIN": 34, "37": 37}
    for text, number in (forms | dict.fromkeys(("", "0", "99", "SIGNOPE"), 15)).items():
        load(store, saved(tmp_path / "a", layout("x:1", StopSignal=text)))
        with closing(store.open("x:1")) as image:
            assert (text, image.program.stop_signal) == (text, number)


@pytest.mark.parametrize(
    ("upper", "files"),
    [
        (tar(("a", b""), (".wh.a", b"")), ["a", "d/old"]),
        (tar(("d/new", b""), (".wh.d", b"")), ["a", "d/new"]),
        (tar(("d", b""), ("d/.wh.old", b"")), ["a", "d"]),
        (tar(("d/new", b""), (".wh..wh..opq", b"")), ["d/new"]),
        (tar(("a", {"type": tarfile.CHRTYPE})), ["d/old"]),
        (tar((".wh.absent", b""), ("e/.wh..wh..opq", b"")), ["a", "d/old"]),
        (b"", ["a", "d/old"]),
    ],
    ids=range(7),
)
def test_a_whiteout_hides_lower_layers_only(store, upper, files):
    assert files_of(store, tar(("a", b""), ("d/old", b"")), upper) == files
