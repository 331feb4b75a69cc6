"""Validates the ``protocol`` argument of a cluster."""

import logging

from kube_actors.cluster.config.cluster import ClusterConfig
from kube_actors.cluster.config.validators import InvalidConfig, check_argument
from kube_actors.consensus import LabError, Node, OrderSource, Protocol, find_order, load_protocol

logger = logging.getLogger(__name__)


def choose_protocol(given: object, config: ClusterConfig) -> tuple[Protocol, OrderSource]:
    """Load a protocol, and try it with as many nodes as the cluster has masters.

    Raises:
        InvalidConfig: It cannot be loaded, or cannot serve as the store.
    """
    if config.raft is not None:
        raise InvalidConfig(
            "raft configures the default store: give the protocol its own options instead, with "
            "load_protocol(NAME, OPTIONS) or --protocol-option"
        )
    if isinstance(given, str) or (isinstance(given, type) and issubclass(given, Node)):
        try:
            given = load_protocol(given)
        except LabError as error:
            raise InvalidConfig(f"protocol: {error}") from None
    accepted = "a subclass of kube_actors.lab.Node, a built-in name or file.py:Class"
    check_argument(isinstance(given, Protocol), "protocol", accepted, given)
    assert isinstance(given, Protocol)
    try:
        order = find_order(given, config.masters)
    except LabError as error:
        raise InvalidConfig(f"{given.name} cannot serve as the store: {error}") from None
    if config.data_dir is not None and not given.node.recovers:
        raise InvalidConfig(
            f"{given.name} does not survive a stop of all its nodes, so it cannot keep a cluster "
            f"in {config.data_dir}: leave out the data directory, and save a snapshot instead"
        )
    return given, order
