"""The pure parts of the namespace network. ``tests/node/real`` sends packets through it."""

from kube_actors.net.namespaces.cluster_network import batched


def test_a_long_sync_is_divided_between_services_and_within_one_only_if_need_be() -> None:
    batches = batched(["a\nb", "c\nd", "e", "fff\nggg"], 5)
    assert list(batches) == [["a\nb"], ["c\nd", "e"], ["fff"], ["ggg"]]
