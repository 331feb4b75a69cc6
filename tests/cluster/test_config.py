"""What cannot be built is refused before anything starts, with the reason."""

import pytest

from kube_actors import Cluster, InvalidConfig, NodeSpec


@pytest.mark.parametrize(
    ("masters", "reason"),
    [
        (2, "2 masters tolerate no more failures than 1"),
        (4, "4 masters tolerate no more failures than 3"),
        (0, "1, 3 or 5 masters, not 0"),
        (7, "1, 3 or 5 masters, not 7"),
    ],
)
def test_an_unfit_number_of_masters_is_refused_with_the_reason(masters: int, reason: str) -> None:
    with pytest.raises(InvalidConfig, match=reason):
        Cluster(masters=masters)


def test_an_unknown_runtime_and_a_negative_count_are_refused() -> None:
    with pytest.raises(InvalidConfig, match="process, simulated"):
        Cluster(runtime="docker")
    with pytest.raises(InvalidConfig, match="0 or more"):
        Cluster(nodes=-1)


@pytest.mark.linux("real pods")
def test_nodes_are_named_in_order_and_names_are_unique() -> None:
    specs = Cluster(
        nodes=[NodeSpec(isolation="auto"), NodeSpec(name="gpu", runtime="simulated")]
    ).config.nodes
    assert [(spec.name, spec.runtime) for spec in specs] == [
        ("node-1", "process"),
        ("gpu", "simulated"),
    ]
    with pytest.raises(InvalidConfig, match="same name"):
        Cluster(nodes=[NodeSpec("simulated", "a"), NodeSpec("simulated", "a")])


def test_a_label_that_a_node_may_not_give_itself_is_refused() -> None:
    labels = {"disk": "ssd", "topology.kubernetes.io/zone": "a"}
    assert Cluster(nodes=[NodeSpec(runtime="simulated", labels=labels)])
    with pytest.raises(InvalidConfig, match="may not give itself the label node-role"):
        Cluster(nodes=[NodeSpec(runtime="simulated", labels={"node-role.kubernetes.io/web": ""})])
