"""CEL environments for admission policies and webhook match conditions.

``object`` and ``oldObject`` are dyn; the other variables are declared as in kube-apiserver's
``admission/plugin/cel``. Mutating expressions can also construct ``Object.spec{...}`` and
``JSONPatch{...}``.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from attrs import evolve

from kube_actors.api.cel.checking import Variable
from kube_actors.api.cel.declarations import Declaration, declared
from kube_actors.api.cel.functions import (
    AUTHORIZER,
    JSON_PATCH,
    STANDARD,
    Authorizer,
    ResourceCheck,
    joined,
)
from kube_actors.api.cel.program import Environment
from kube_actors.api.cel.types import DYN, STRING, Struct, Type, list_of

_TEXT = {"type": "string"}
_TEXTS = {"type": "array", "items": _TEXT}
_LABELS = {"type": "object", "additionalProperties": _TEXT}
_TIME = {"type": "string", "format": "date-time"}
_NUMBER = {"type": "integer"}
_ANYTHING = {"x-kubernetes-int-or-string": True}


def _object(**properties: Any) -> dict[str, Any]:
    return {"type": "object", "properties": properties}


_GROUP_VERSION_KIND = _object(group=_TEXT, version=_TEXT, kind=_TEXT)
_GROUP_VERSION_RESOURCE = _object(group=_TEXT, version=_TEXT, resource=_TEXT)
_REQUEST = _object(
    kind=_GROUP_VERSION_KIND,
    resource=_GROUP_VERSION_RESOURCE,
    subResource=_TEXT,
    requestKind=_GROUP_VERSION_KIND,
    requestResource=_GROUP_VERSION_RESOURCE,
    requestSubResource=_TEXT,
    name=_TEXT,
    namespace=_TEXT,
    operation=_TEXT,
    userInfo=_object(
        username=_TEXT,
        uid=_TEXT,
        groups=_TEXTS,
        extra={"type": "object", "additionalProperties": _TEXTS},
    ),
    dryRun={"type": "boolean"},
    options=_ANYTHING,
)
_CONDITION = _object(
    status=_TEXT, type=_TEXT, lastTransitionTime=_TIME, message=_TEXT, reason=_TEXT
)
_NAMESPACE = _object(
    metadata=_object(
        name=_TEXT,
        generateName=_TEXT,
        namespace=_TEXT,
        labels=_LABELS,
        annotations=_LABELS,
        UID=_TEXT,
        creationTimestamp=_TIME,
        deletionGracePeriodSeconds=_NUMBER,
        deletionTimestamp=_TIME,
        generation=_NUMBER,
        resourceVersion=_TEXT,
        finalizers=_TEXTS,
    ),
    spec=_object(finalizers=_TEXTS),
    status=_object(conditions={"type": "array", "items": _CONDITION}, phase=_TEXT),
)


def _variable(schema: Mapping[str, Any], name: str) -> Variable:
    declaration = declared(schema, name)
    assert isinstance(declaration, Declaration)
    return Variable(declaration.type, declaration)


_ANY = Variable(DYN)
_KNOWN = {
    "object": _ANY,
    "oldObject": _ANY,
    "request": _variable(_REQUEST, "kubernetes.AdmissionRequest"),
    "namespaceObject": _variable(_NAMESPACE, "kubernetes.Namespace"),
}
_AUTHORIZER = {
    "authorizer": Variable(Type(Authorizer.cel_type)),
    "authorizer.requestResource": Variable(Type(ResourceCheck.cel_type)),
}
_FUNCTIONS = joined((STANDARD, AUTHORIZER))
WEBHOOK = Environment({**_KNOWN, **_AUTHORIZER}, functions=_FUNCTIONS)
"""The environment of webhook match conditions."""
POLICY = WEBHOOK
POLICY_WITH_PARAMS = evolve(WEBHOOK, variables={**WEBHOOK.variables, "params": _ANY})


def without_authorizer(environment: Environment) -> Environment:
    """Return a CEL environment without the ``authorizer`` variable, for ``messageExpression``."""
    variables = {
        name: variable
        for name, variable in environment.variables.items()
        if name not in _AUTHORIZER
    }
    return evolve(environment, variables=variables)


_OBJECT, _PATCH = "Object", "JSONPatch"


class _AnyField(Mapping[str, Type]):
    """The field types of a CEL object without a schema: any name is accepted, with type dyn."""

    def __getitem__(self, name: str) -> Type:
        return DYN

    def __contains__(self, name: object) -> bool:
        return True

    def __iter__(self) -> Iterator[str]:
        return iter(())

    def __len__(self) -> int:
        return 0


class _Objects(Mapping[str, Struct]):
    """The types that a mutating admission policy's CEL expressions may construct.

    These are ``Object``, its nested types such as ``Object.spec``, and ``JSONPatch``.
    """

    _patch = Struct(_PATCH, fields={"op": STRING, "path": STRING, "from": STRING, "value": DYN})

    def __getitem__(self, name: str) -> Struct:
        if name == _PATCH:
            return self._patch
        if name != _OBJECT and not name.startswith(f"{_OBJECT}."):
            raise KeyError(name)
        return Struct(name, fields=_AnyField(), holds_null=True)

    def __iter__(self) -> Iterator[str]:
        return iter((_OBJECT, _PATCH))

    def __len__(self) -> int:
        return 2


_OBJECTS = _Objects()
CONFIGURATION: Type = _OBJECTS[_OBJECT]
"""The result type of an ApplyConfiguration mutation."""
OPERATIONS = list_of(_OBJECTS[_PATCH])
"""The result type of a JSONPatch mutation."""


def with_objects(environment: Environment) -> Environment:
    """Extend a CEL environment with the ``Object`` and ``JSONPatch`` types, for mutations."""
    functions = joined((environment.functions, JSON_PATCH))
    return evolve(environment, functions=functions, structs=_OBJECTS)
