"""Which processes a master takes for masters."""

import pytest

from kube_actors.cluster.processes import parse_join
from kube_actors.cluster.processes.master_list import MasterList


@pytest.mark.parametrize(
    ("address", "has_master_certificate", "may_hold", "is_master"),
    [
        ("store/4", True, True, True),
        ("store/4", False, False, False),
        ("store/2", True, False, False),
        ("kubelet/x", True, True, False),
        ("kubelet/y", True, False, False),
    ],
)
def test_an_unknown_master_needs_the_certificate_and_a_free_number(
    address, has_master_certificate, may_hold, is_master
):
    masters = MasterList(parse_join([f"m{n}=127.0.0.1:{n}" for n in (1, 2, 3)]), "m1")
    assert masters.may_hold("x", address, has_master_certificate=has_master_certificate) == may_hold
    assert masters.join.may_send("x", address, "store/1") == is_master
