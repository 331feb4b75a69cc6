"""kubectl limits a namespace, fills it, is told why there is no more, and makes room again."""

import pytest

from tests.kubectl.conftest import Kubectl

pytestmark = pytest.mark.system("kubectl")

LIMITS = """
apiVersion: v1
kind: LimitRange
metadata: {name: sizes}
spec:
  limits:
  - {type: Container, default: {cpu: 500m}, defaultRequest: {cpu: 200m}, max: {cpu: "1"}}
"""
LARGE = """
apiVersion: v1
kind: Pod
metadata: {name: large}
spec: {containers: [{name: c, image: pause, resources: {limits: {cpu: "2"}}}]}
"""


def test_a_namespace_holds_no_more_than_its_quota(kubectl: Kubectl) -> None:
    hard = "--hard=requests.cpu=500m,count/deployments.apps=1,secrets=1"
    kubectl("create", "quota", "small", hard)
    counted = "--for=jsonpath={.status.used.secrets}"
    kubectl("wait", "quota/small", f"{counted}=0", "--timeout=120s")
    pod = ("run", "one", "--image=pause")
    assert kubectl.fails(*pod) == (
        'Error from server (Forbidden): pods "one" is forbidden: '
        "failed quota: small: must specify requests.cpu for: one\n"
    )
    kubectl("apply", "-f", "-", stdin=LIMITS)
    assert "maximum cpu usage per Container is 1, but limit is 2" in kubectl.fails(
        "apply", "-f", "-", stdin=LARGE
    )

    kubectl("create", "deployment", "web", "--image=pause", "--replicas=3")
    used = "--for=jsonpath={.status.used.requests\\.cpu}"
    kubectl("wait", "quota/small", f"{used}=400m", "--timeout=120s")
    failed = "--for=jsonpath={.status.conditions[?(@.type=='ReplicaFailure')].reason}"
    kubectl("wait", "deployment/web", f"{failed}=FailedCreate", "--timeout=120s")
    assert kubectl.fails(*pod) == (
        'Error from server (Forbidden): pods "one" is forbidden: exceeded quota: small, '
        "requested: requests.cpu=200m, used: requests.cpu=400m, limited: requests.cpu=500m\n"
    )
    assert "exceeded quota" in kubectl.fails("create", "deployment", "other", "--image=pause")

    secret = ("create", "secret", "generic")
    kubectl(*secret, "first", "--dry-run=server")
    kubectl(*secret, "first")
    assert "exceeded quota" in kubectl.fails(*secret, "second", "--dry-run=server")
    rows = [line.split() for line in kubectl("describe", "quota", "small").splitlines()]
    assert ["secrets", "1", "1"] in rows
    assert ["requests.cpu", "400m", "500m"] in rows
    kubectl("delete", "secret", "first")
    kubectl("wait", "quota/small", f"{counted}=0", "--timeout=120s")
    kubectl(*secret, "second")
