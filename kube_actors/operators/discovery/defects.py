"""Distinguishes errors in the operator's own manifests from inputs that a user must supply."""

import re
from collections.abc import Collection

from kube_actors.api import Object
from kube_actors.campaign.charts import defined_kinds, render
from kube_actors.operators.deployment.deployment import Deployment
from kube_actors.operators.discovery.inputs import Inputs
from kube_actors.operators.discovery.observation import served_kinds
from kube_actors.operators.discovery.repository import DOCKERFILE, Choice
from kube_actors.operators.discovery.samples import DOCS
from kube_actors.operators.record.record import OperatorRecord

_OF_THIS_MACHINE = ("PYTHONPATH", "ENABLE_WEBHOOKS")


class Defects:
    """Collects errors in the operator's manifests, and rejects automatic fixes that would hide one.

    The attribute ``found`` lists the errors.
    """

    def __init__(self, deployment: Deployment | None, inputs: Inputs) -> None:
        self.found: dict[str, None] = {}
        self._deployment = deployment or Deployment((), "")
        pod = self._deployment.pod
        self._container: Object = pod["spec"]["containers"][0] if pod else {}
        self._inputs = inputs

    def allows_option(self, choice: Choice, record: OperatorRecord) -> bool:
        """Check that the option ``choice``, added to fix a failed run, hides no manifest error."""
        name = str(choice.value).partition("=")[0]
        if choice.option == "setup":
            return all(self.allows_object(obj, record) for obj in render(str(choice.value)))
        if not self._container:
            return True
        if choice.option == "env" and name not in _OF_THIS_MACHINE:
            return self._allows_variable(name)
        if choice.option == "arguments" and name.startswith("--"):
            return self._refuse(f"the operator's container lacks the flag {name}")
        # The arguments may be those of an entry point that the repository does not show.
        if choice.option == "no-args" and (
            self._container.get("command") or self._inputs.repository.named(DOCKERFILE)
        ):
            return self._refuse("the operator rejects the arguments of its container")
        return True

    def allows_object(
        self, obj: Object, record: OperatorRecord, of_input: Collection[str] = ()
    ) -> bool:
        """Check that creating a missing object for the operator would hide no manifest error.

        ``of_input`` has the names to which the sample object under test refers.
        """
        kind, name, own = obj["kind"], obj["metadata"]["name"], self._deployment
        served = served_kinds(list(record.end.values()))
        plurals = [each.plural for each in served if each.kind == kind]
        for line in record.lines:
            is_rejected = line.verb == "create" and line.code >= 400 and line.code != 409
            if line.resource in plurals and (is_rejected or line.code == 403):
                return False  # The object would spare the operator the request that fails.
        if defined_kinds(obj):
            groups = {each["spec"]["group"] for each in own.objects if defined_kinds(each)}
            is_foreign = obj["spec"]["group"] not in groups
            return is_foreign or self._refuse(f"the operator's manifests lack the CRD {name}")
        is_setting = own.pod and kind in ("ConfigMap", "Secret", "ServiceAccount")
        is_beside = obj["metadata"].get("namespace", own.namespace) == own.namespace
        if is_setting and is_beside and not (name in of_input or self._is_documented(kind, name)):
            return self._refuse(f"the operator's manifests lack the {kind} {name}")
        return True

    def _allows_variable(self, name: str) -> bool:
        """Check that the manifests expect the user to supply an environment variable.

        They do if the container declares the variable without a value, or has an ``envFrom`` source
        that the manifests do not ship.
        """
        for variable in self._container.get("env") or ():
            if variable.get("name") == name:
                return not (variable.get("value") or "valueFrom" in variable)
        shipped = {(obj["kind"], obj["metadata"].get("name")) for obj in self._deployment.objects}
        return any(
            (kind, source[field].get("name")) not in shipped
            for source in self._container.get("envFrom") or ()
            for kind, field in (("ConfigMap", "configMapRef"), ("Secret", "secretRef"))
            if source.get(field)
        ) or self._refuse(f"the operator's container lacks the variable {name}")

    def _is_documented(self, kind: str, name: str) -> bool:
        """Check whether the repository has a sample of an object, or its docs name the object."""
        repository = self._inputs.repository
        samples = (obj for sample in self._inputs.samples(kind) for obj in sample.objects)
        mention = re.compile(rf"(?im)^(?=.*{kind}).*(?<![\w-]){re.escape(name)}(?![\w-])")
        has_sample = any(obj["kind"] == kind and obj["metadata"]["name"] == name for obj in samples)
        return has_sample or any(map(mention.search, map(repository.text, repository.named(DOCS))))

    def _refuse(self, defect: str) -> bool:
        self.found[defect] = None
        return False
