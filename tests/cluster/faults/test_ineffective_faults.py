"""A fault that can match nothing is refused, and one that affected nothing is reported."""

import anyio
import pytest

from kube_actors import FaultRule
from kube_actors.apiserver.faults import FaultRuleSet
from kube_actors.faults import UnknownTarget, fault_from_data
from tests.cluster.programs.harness import fetch, pod, running_pods, service

WIDGETS = {"spec": {"group": "example.com", "names": {"plural": "widgets", "kind": "Widget"}}}


def add(fault="status", **filters):
    rules = FaultRuleSet(lambda: 0.0)
    rules.definitions = lambda: [WIDGETS]
    (name,) = rules.add(FaultRule(fault, **{k: tuple(v.split(",")) for k, v in filters.items()}))
    return rules.standing[name].rule


@pytest.mark.parametrize(
    ("filters", "hint"),
    [
        ({"verbs": "POST"}, "'create'"),
        ({"verbs": "wacth"}, "'watch'"),
        ({"fault": "end-watch", "verbs": "list"}, "applies to watch"),
        ({"resources": "Pod/status"}, "'pods/status'"),
        ({"resources": "pods/logs"}, "'log'"),
        ({"resources": "deployments.apps"}, "'deployments'"),
        ({"resources": "widget"}, "'widgets'"),
        ({"resources": "deployments", "groups": ""}, "group 'apps'"),
        ({"groups": "apps/v1"}, "'apps'"),
        ({"groups": "networking"}, "'networking.k8s.io'"),
        ({"namespaces": "Shop"}, "lower-case"),
    ],
)
def test_impossible_api_filter_is_rejected_with_a_suggestion(filters, hint):
    with pytest.raises(ValueError, match=f"can match nothing.*{hint}"):
        add(**filters)


def test_api_rule_may_name_a_later_custom_resource_but_no_wrong_entry():
    assert "gadgets" in add(resources="gadgets,gadgets/status,pods/*,*").resources
    assert add(resources="svc", groups="later.example.com").resources == ("svc",)
    with pytest.raises(ValueError, match="did you mean 'update'"):
        add(verbs="create,PUT")


@pytest.mark.parametrize(
    ("fault", "fields", "problem"),
    [
        ("http-abort", {"code": 500}, "set phase to response"),
        ("http-abort", {"path": "api"}, "such as /api"),
        ("http-replace", {}, "changes nothing"),
        ("http-patch", {"body": "{"}, "not valid JSON"),
        ("io-mistake", {"methods": "fsync"}, "one of read, write"),
        ("dns-error", {"patterns": "http://db"}, "a host name"),
    ],
)
def test_impossible_fields_are_rejected(fault, fields, problem):
    with pytest.raises(ValueError, match=problem):
        fault_from_data({"fault": fault, "targets": "pod/a", **fields})


@pytest.mark.anyio
async def test_each_handle_counts_its_own_effects_and_warns_if_there_were_none(caplog):
    async with running_pods(pod("a"), pod("b"), pod("idle"), service("b")) as (cluster, pods):
        faults = cluster.faults
        with pytest.raises(UnknownTarget, match="no volume of pod/default/a is at /data"):
            faults.io_error("pod/a", volume="/data")
        with pytest.raises(UnknownTarget, match="its own only peer"):
            faults.loss("pod/a", 1, peers="pod/default/a")
        with faults.loss("pod/b", 1) as used, faults.loss("pod/idle", 1) as unused:
            await fetch(pods["a"], "b")
        assert (used.affected, used.unit, used.warnings) == (1, "messages", [])
        assert unused.warnings[0] in caplog.text
        faults.inject(FaultRule("status", resources=("confgmaps",)))
    assert "did you mean 'configmaps'" in caplog.text


@pytest.mark.system
@pytest.mark.anyio
async def test_faults_follow_their_selectors_to_later_pods():
    probed = {"readinessProbe": {"tcpSocket": {"port": 80}, "periodSeconds": 1}}
    async with running_pods(pod("a", app="web"), service("web")) as (cluster, pods):
        skew = cluster.faults.clock_skew("pod[app=web]", -60)
        cluster.faults.partition("pod[app=web]")
        later = pod("b", app="web"), pod("scripted", app="web", image="other", container=probed)
        await cluster.client.apply([*later, pod("c")])
        await anyio.sleep(5)
        assert pods["c"].now() - pods["b"].now() == pytest.approx(60)
        assert skew.affected == 2
        status = (await cluster.client.get("pods", "scripted", "default"))["status"]
        assert not status["containerStatuses"][0]["ready"]
