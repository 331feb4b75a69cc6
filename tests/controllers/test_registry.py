"""Every controller writes as an account of its own, and watches as the controller manager."""

import pytest

from kube_actors.apiserver.auth import uncovered
from kube_actors.controllers import ControllersConfig
from kube_actors.controllers.registry import controllers
from tests.controllers.rights import ROLES, role_of

ALL = controllers(ControllersConfig(1, ("apiserver/1",)))


@pytest.mark.parametrize("controller", ALL, ids=[each.name for each in ALL])
def test_a_controller_has_a_role_and_not_all_rights(controller) -> None:
    everything = {"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}
    assert role_of(controller)
    assert uncovered(role_of(controller), [everything])


def test_the_controller_manager_may_watch_everything_and_write_no_pod() -> None:
    role = ROLES["system:kube-controller-manager"]
    watched = {"apiGroups": ["*"], "resources": ["*"], "verbs": ["list", "watch"]}
    written = {"apiGroups": [""], "resources": ["pods"], "verbs": ["create"]}
    assert uncovered(role, [watched]) == []
    assert uncovered(role, [written]) == [written]
