"""``--controllers``: which controllers a list of switches leaves on."""

import pytest

from kube_actors.controllers import enabled_controllers

ALL = enabled_controllers(())
DEFINITIONS = {"crd-naming", "crd-finalizer"}


@pytest.mark.parametrize(
    ("switches", "expected"),
    [
        ("*", ALL),
        ("-job", ALL - {"job"}),
        ("*,-job-controller", ALL - {"job", "job-tracking"}),
        ("*,job", ALL),
        ("-*", DEFINITIONS),
        ("-*,-crd-naming", {"crd-finalizer"}),
        ("-*,namespace", {"namespace", *DEFINITIONS}),
        ("job,-cronjob", {"job", "job-tracking", *DEFINITIONS}),
        ("replicationcontroller-controller", {"replication", *DEFINITIONS}),
        ("service-lb-controller", {"service-lb", *DEFINITIONS}),
    ],
)
def test_switches_choose_controllers(switches: str, expected: set[str]) -> None:
    assert enabled_controllers(switches.split(",")) == expected


@pytest.mark.parametrize(
    ("switches", "message"),
    [
        (["jobs"], "no controller 'jobs'; did you mean 'job'"),
        (["job", "-job"], "'job' is switched both on and off"),
        (["*", "-*"], "both on and off"),
        ([3], "neither a CustomController nor"),
    ],
)
def test_a_wrong_switch_is_rejected(switches: list[str], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        enabled_controllers(switches)
