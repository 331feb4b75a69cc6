"""Which image a name stands for."""

import pytest

from kube_actors.node.images.resolution import LocalImage, Named, Origin, Step, pick_stored, resolve

KEEP, COPY, PULL, FORGET, ABSENT = Step
POLICIES = ("Never", "IfNotPresent", "Always")
COPIED, PULLED = Origin("engine", True, "e1"), Origin("registry")


@pytest.mark.parametrize(
    ("origin", "engine_has", "steps"),
    [
        (None, "", (ABSENT, PULL, PULL)),
        (None, "?", (ABSENT, PULL, PULL)),
        (None, "e1", (COPY,) * 3),
        (COPIED, "e1", (KEEP,) * 3),
        (COPIED, "e2", (COPY,) * 3),
        (COPIED, "", (FORGET,) * 3),
        (COPIED, "?", (KEEP, KEEP, PULL)),
        (PULLED, "", (KEEP, KEEP, PULL)),
        (PULLED, "e1", (COPY,) * 3),
        (PULLED, "stored", (KEEP,) * 3),
        (Origin("load"), "", (KEEP,) * 3),
        (Origin("load"), "e1", (KEEP,) * 3),
        (Origin("load"), "later", (COPY,) * 3),
        (Origin("load", engine_id="later"), "later", (KEEP,) * 3),
        (Origin("load", engine_id="e1"), "e2", (COPY,) * 3),
        (Origin("load", engine_id=""), "e1", (COPY,) * 3),
        (Origin("load", engine_id=""), "stored", (KEEP,) * 3),
    ],
)
def test_a_name_resolves_by_its_own_origin(origin, engine_has, steps):
    stored = origin and Named("x", "stored", origin, 5 * 10**9)
    local = LocalImage("podman", engine_has, 9 if engine_has == "later" else 1, 0)
    local = None if engine_has in ("", "?") else local
    assert tuple(resolve(stored, local, p, is_sure=engine_has != "?") for p in POLICIES) == steps


@pytest.mark.parametrize(
    ("name", "origin", "found"),
    [
        ("shop:1", Origin("load"), "newer"),
        ("shop:1", COPIED, "older"),
        ("shop:1", PULLED, "older"),
        ("localhost/shop:1", PULLED, "newer"),
    ],
)
def test_podmans_spelling_counts_only_for_a_loaded_image(name, origin, found):
    entries = [
        Named("docker.io/library/shop:1", "older", PULLED, 1),
        Named("localhost/shop:1", "newer", origin, 2),
    ]
    assert pick_stored(name, entries).image_id == found
