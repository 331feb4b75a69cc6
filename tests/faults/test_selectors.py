"""Selectors match names, globs, labels and roles, and sample by seed."""

from random import Random

import pytest

from kube_actors.faults import Target, UnknownTarget, parse_selectors, select

TARGETS = (
    Target("master/1", role="leader"),
    Target("master/2", role="follower"),
    Target("store/1", role="leader"),
    Target("store/2", role="follower"),
    Target("node/a", {"zone": "x"}),
    Target("node/b", {"zone": "y"}),
    Target("node/c", {"zone": "y", "gpu": "1"}),
    Target("pod/default/web-1", {"app": "web"}),
    Target("pod/shop/web-2", {"app": "web"}),
)


@pytest.mark.parametrize(
    ("text", "names"),
    [
        ("master/2", "master/2"),
        ("node/*", "node/a node/b node/c"),
        ("node[zone=y]", "node/b node/c"),
        ("node[zone in (x,y),!gpu],store/2", "node/a node/b store/2"),
        ("leader", "store/1"),
        ("follower,store/?", "store/2 store/1"),
        ("master/leader", "master/1"),
        ("pod/web-*", "pod/default/web-1"),
        ("pod[app=web]", "pod/default/web-1 pod/shop/web-2"),
        ("pod/shop/*[app=web]", "pod/shop/web-2"),
        ("100% of node[zone=y]", "node/b node/c"),
    ],
)
def test_a_selector_matches(text: str, names: str) -> None:
    assert select(text, TARGETS, Random(0)) == tuple(names.split())


def test_a_sample_follows_its_own_seed_or_else_the_callers() -> None:
    assert len({select("2 of node/*", TARGETS, Random(seed)) for seed in range(30)}) == 3
    assert len({select("2 of node/* seed 7", TARGETS, Random(seed)) for seed in range(30)}) == 1
    assert len(select("34% of node/*", TARGETS, Random(0))) == 2


@pytest.mark.parametrize("text", ["node/typo", "node/a,node/z*", "node[zone=z]", "4 of node/*"])
def test_a_selector_that_matches_too_little_is_an_error(text: str) -> None:
    with pytest.raises(UnknownTarget, match="node/b"):
        select(text, TARGETS, Random(0))


@pytest.mark.parametrize(
    "text", ["", "a,,b", "a b", "0 of a", "101% of a", "a seed 1", "node[", "node[]", "node[=]"]
)
def test_a_malformed_selector_is_rejected(text: str) -> None:
    with pytest.raises(ValueError, match=r"selector|sample|node"):
        parse_selectors(text)
