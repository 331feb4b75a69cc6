"""kr8s, which finds kinds by discovery and waits by watching, against a real `kube-actors up`."""

import kr8s
import pytest
from kr8s.objects import ConfigMap, new_class

from tests.kubectl.conftest import Kubectl

pytestmark = [
    pytest.mark.real_time,
    pytest.mark.system("kubectl"),
    pytest.mark.filterwarnings("ignore:Kubernetes version .* is not supported"),
]


# kr8s leaves the files of its certificates to the collector, which Python 3.14 warns of.
@pytest.mark.filterwarnings("ignore:Implicitly cleaning up <_TemporaryFile:ResourceWarning")
def test_objects_live(kubectl: Kubectl, widgets: None) -> None:
    api = kr8s.api(kubeconfig=str(kubectl.kubeconfig), namespace=kubectl.namespace)
    kind = new_class("Widget", "clients.example.com/v1", namespaced=True, plural="widgets")
    for made, change in (
        (ConfigMap({"metadata": {"name": "a"}, "data": {"k": "1"}}, api=api), {"data": {"k": "2"}}),
        (kind({"metadata": {"name": "a"}, "spec": {"size": 1}}, api=api), {"spec": {"size": 2}}),
    ):
        made.create()
        assert made.exists()
        made.patch(change)
        made.label(seen="yes")
        found = list(api.get(made.endpoint, label_selector={"seen": "yes"}))
        assert [one.name for one in found] == ["a"]
        ((field, value),) = change.items()
        assert value.items() <= found[0].raw[field].items()
        made.delete()
        made.wait("delete", timeout=120)
        assert not made.exists()
