"""kubectl writes admission policies, and everybody's kubectl feels them."""

import pytest

from tests.kubectl.conftest import Kubectl

pytestmark = pytest.mark.system("kubectl")

NAME = "kubernetes.io/metadata.name"
GROUP = "admissionregistration.k8s.io/v1"
# Bindings come first: whoever has seen the policy's status knows all four.
POLICIES = """
apiVersion: %(group)s
kind: ValidatingAdmissionPolicyBinding
metadata: {name: small}
spec: {policyName: small, validationActions: [Deny], matchResources: %(here)s}
---
apiVersion: %(group)s
kind: MutatingAdmissionPolicyBinding
metadata: {name: owned}
spec: {policyName: owned, matchResources: %(here)s}
---
apiVersion: %(group)s
kind: MutatingAdmissionPolicy
metadata: {name: owned}
spec:
  reinvocationPolicy: Never
  matchConstraints: {resourceRules: [%(rule)s]}
  mutations:
  - patchType: ApplyConfiguration
    applyConfiguration:
      expression: "Object{metadata: Object.metadata{labels: {'from': 'policy'}}}"
---
apiVersion: %(group)s
kind: ValidatingAdmissionPolicy
metadata: {name: small}
spec:
  matchConstraints: {resourceRules: [%(rule)s]}
  validations:
  - expression: object.spec.replicas <= 2
    messageExpression: "'at most 2 replicas, not ' + string(object.spec.replicas)"
  - expression: "!has(object.spec.replica)"
"""
RULE = (
    "{apiGroups: [apps], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [deployments]}"
)
SCALED = '{"spec": {"replicas": 5}}'


def test_policies_change_and_refuse_what_is_applied(kubectl: Kubectl) -> None:
    # Others use this cluster too.
    here = f"{{namespaceSelector: {{matchLabels: {{{NAME}: {kubectl.namespace}}}}}}}"
    policies = POLICIES % {"group": GROUP, "here": here, "rule": RULE}
    kubectl("apply", "-f", "-", stdin=policies)
    policy = "validatingadmissionpolicy/small"
    kubectl("wait", policy, "--for=jsonpath={.status.observedGeneration}=1", "--timeout=120s")
    warned = "jsonpath={.status.typeChecking.expressionWarnings[*].fieldRef}"
    assert kubectl("get", policy, "-o", warned) == "spec.validations[1].expression"

    create = ("create", "deployment", "web", "--image=web:1")
    told = kubectl.fails(*create, "--replicas=3")
    assert (
        "ValidatingAdmissionPolicy 'small' with binding 'small' denied request: "
        "at most 2 replicas, not 3" in told
    )
    kubectl(*create, "--replicas=2")
    assert kubectl("get", "deployment", "web", "-o", "jsonpath={.metadata.labels.from}") == "policy"
    assert "at most 2 replicas, not 5" in kubectl.fails("patch", "deployment", "web", "-p", SCALED)
    kubectl("delete", "-f", "-", stdin=policies)
