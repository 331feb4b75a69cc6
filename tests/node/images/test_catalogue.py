"""Which catalogue entry applies to an image, and how entries are parsed."""

from pathlib import Path

import pytest

from kube_actors.node.images import Catalogue, Image, parse_images
from kube_actors.serialization import Malformed


@pytest.mark.parametrize(
    ("keys", "image", "expected"),
    [
        (["*", "app", "app:1.*", "app:1.2"], "app:1.2", "app:1.2"),
        (["*", "app", "app:1.*"], "app:1.2", "app:1.*"),
        (["ap*", "app", "app:1.*"], "app:2", "app"),
        (["*", "r.example/*", "r.example/a/*"], "r.example/a/b:1", "r.example/a/*"),
        (["a*", "*b"], "ab", "a*"),
        (["*/hub"], "r.example:5000/a/hub:1", "*/hub"),
        (["app:*"], "app", "app:*"),
        (["app:1"], "docker.io/library/app:1@sha256:00", "app:1"),
        (["docker.io/library/python"], "python:3", "docker.io/library/python"),
        (["python:3.*"], "python:3.12", "python:3.*"),
        (["*"], "docker.io/library/alpine:3", "alpine"),
        (["*"], "kube-actors/web:2", "kube-actors/web"),
        ([], "r.example/busybox", None),
    ],
)
def test_the_most_specific_entry_wins(keys: list[str], image: str, expected: str | None) -> None:
    assert Catalogue().with_images(dict.fromkeys(keys, ())).key_for(image) == expected


def test_stock_entries_do_not_replace_images_that_can_be_pulled() -> None:
    assert Catalogue().find("busybox", stock=False) is None


def test_entries_need_no_entrypoint() -> None:
    images = parse_images({"a": [], "b": {}, "c": {"user": 1000}}, Path())
    assert images == {"a": Image(), "b": Image(), "c": Image(user=1000)}


@pytest.mark.parametrize("user", [-1, 1 << 31, True, "", "1:", "no-such-user"])
def test_an_invalid_user_is_rejected(user: object) -> None:
    with pytest.raises(Malformed, match=r"app\.user"):
        parse_images({"app": {"user": user}}, Path())
