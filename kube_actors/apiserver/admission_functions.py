"""Users' admission functions, which the API server calls in its own process, without a webhook."""

from collections.abc import Awaitable, Callable, Sequence
from typing import Any, Literal, get_args

from kube_actors._base.callbacks import check_function
from kube_actors._base.frozen import frozen
from kube_actors.api import BUILTIN, Kind, Object, UnknownKind
from kube_actors.serialization import checked

Operation = Literal["CREATE", "UPDATE", "DELETE", "CONNECT"]


@frozen(kw_only=True)
class AdmissionContext:
    """The API request that an admission function is called for.

    Attributes:
        operation: "CREATE", "UPDATE", "DELETE" or "CONNECT". A patch is an update.
        resource: The group resource, such as "deployments.apps".
        subresource: The subresource, such as "status"; "" for the object itself.
        namespace: The object's namespace.
        name: The object's name; "" while it only has a ``generateName``.
        old: The stored object, for an update or a deletion.
        user: The name of the user who made the request.
        groups: That user's groups.
        dry_run: True if the result will not be stored.
        warnings: Append a string to send the client a warning.
    """

    operation: str
    resource: str
    subresource: str
    namespace: str
    name: str
    old: Object | None
    user: str
    groups: tuple[str, ...]
    dry_run: bool
    warnings: list[str]


def _resources(given: Any) -> frozenset[tuple[str, str]]:
    """Resolve names to (group resource, subresource) pairs; a misspelt one would never match."""
    found = set()
    for text in [given] if isinstance(given, str) else given:
        name, _, subresource = str(text).partition("/")
        try:
            name = name if name == "*" else BUILTIN.find(name).group_resource
        except UnknownKind:
            if "." not in name or not isinstance(text, str):
                raise ValueError(
                    f"{text!r} is not a built-in resource: name a custom one as PLURAL.GROUP"
                ) from None
        found.add((name, subresource))
    if not found:
        raise ValueError("an admission function needs at least one resource, or '*' for all")
    return frozenset(found)


def _operations(given: Any) -> frozenset[str]:
    found = frozenset([given] if isinstance(given, str) else given)
    if not found or not found <= set(get_args(Operation)):
        raise ValueError(
            f"operations must be among CREATE, UPDATE, DELETE and CONNECT, not {given!r}"
        )
    return found


@checked
class AdmissionFunction:
    """The base of ``Mutating`` and ``Validating``: a function and the requests that it is for."""

    def __init__(
        self,
        resources: str | Sequence[str],
        function: Callable[[Object, AdmissionContext], str | Awaitable[str | None] | None],
        *,
        operations: Operation | Sequence[Operation] = ("CREATE", "UPDATE"),
        name: str = "",
    ) -> None:
        if not callable(function):
            raise TypeError(f"{function!r} is not a function: the resources come first")
        check_function("an admission function", function, "obj", "request")
        self.function = function
        self.name: str = name or getattr(function, "__name__", "function")
        self._resources = _resources(resources)
        self._operations = _operations(operations)

    def matches(self, operation: str, kind: Kind, subresource: str) -> bool:
        """Return True if the function is to be called for such a request."""
        return operation in self._operations and any(
            resource in ("*", kind.group_resource) and wanted in ("*", subresource)
            for resource, wanted in self._resources
        )


class Mutating(AdmissionFunction):
    """An admission function that changes objects in place, before mutating webhooks are called.

    Like a webhook, it can be called twice for one request, so it must be idempotent. It takes the
    same arguments as ``Validating``, and can also reject the request in the same way.
    """


class Validating(AdmissionFunction):
    """An admission function that accepts or rejects requests, before validating webhooks do.

    Args:
        resources: Names that kubectl accepts ("pods", "deploy"), PLURAL.GROUP for a custom
            resource, or "*". Append "/SUBRESOURCE" or "/*" for subresources.
        function: A function or coroutine function of the object (a dict; the stored one for a
            deletion) and an ``AdmissionContext``. It returns None to accept the request, or the
            reason to reject it with 403. If it raises or takes more than 10 seconds, the request
            fails with 500 and the traceback is logged.
        operations: The operations that it is called for.
        name: Its name in error messages; by default the function's.

    Raises:
        ValueError: A resource or an operation is unknown.
        TypeError: The function has the wrong signature.
    """
