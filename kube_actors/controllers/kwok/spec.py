"""Classes for the fields of KWOK's ``Stage`` resource.

Both the older syntax (``next``, ``key``) and the newer one (``steps``, ``jq``) are supported.
"""

from typing import Literal

from attrs import Factory, frozen

Operator = Literal["In", "NotIn", "Exists", "DoesNotExist"]


@frozen
class Source:
    """The source text of a CEL or jq expression in a KWOK Stage."""

    expression: str


@frozen
class ValueFrom:
    """An expression in a Stage that computes a weight, duration or time from the matched object."""

    cel: Source | None = None
    jq: Source | None = None
    expression_from: str = ""


@frozen
class Requirement:
    """A selector condition of a Stage: ``operator`` tests the results of the jq query ``key``."""

    key: str = ""
    operator: Operator = "Exists"
    values: tuple[str, ...] = ()


@frozen
class Match(Requirement):
    """One entry of a Stage's ``selector.matchExpressions``.

    It is a CEL expression (``cel``), a jq condition (``jq``) or, in the older syntax, a jq
    condition given directly by ``key``, ``operator`` and ``values``.
    """

    cel: Source | None = None
    jq: Requirement | None = None


@frozen
class Selector:
    """Selects the objects that a Stage applies to; an object must meet all of its conditions."""

    match_labels: dict[str, str] = Factory(dict)
    match_annotations: dict[str, str] = Factory(dict)
    match_expressions: tuple[Match, ...] = ()


@frozen
class Delay:
    """How long a Stage waits before it runs.

    The jitter duration, if set, is an upper bound: the delay is random between the duration and
    that bound. If the bound is below the duration, the delay equals the bound.
    """

    duration_milliseconds: int = 0
    duration_from: ValueFrom | None = None
    jitter_duration_milliseconds: int | None = None
    jitter_duration_from: ValueFrom | None = None


@frozen
class Impersonation:
    """The user that a Stage impersonates when it sends a patch."""

    username: str


@frozen
class Patch:
    """A patch that a Stage sends, written as a Go template that renders to YAML.

    It applies to the top-level field ``root``, or to the whole object if that is empty.
    """

    template: str
    subresource: str = ""
    root: str = ""
    type: Literal["json", "merge", "strategic", "apply"] | None = None
    impersonation: Impersonation | None = None


@frozen
class Event:
    """The Kubernetes Event that a Stage records for the matched object."""

    type: str = "Normal"
    reason: str = ""
    message: str = ""


@frozen
class Finalizer:
    """One entry of a Stage's list of finalizers to add or remove."""

    value: str


@frozen
class Finalizers:
    """The changes that a Stage makes to an object's finalizers.

    Those listed in ``remove`` are removed, or all of them if ``empty`` is true. Then those listed
    in ``add`` are appended.
    """

    add: tuple[Finalizer, ...] = ()
    remove: tuple[Finalizer, ...] = ()
    empty: bool = False

    def after(self, found: list[str]) -> list[str]:
        """Return the finalizer list that results from applying these changes to ``found``."""
        kept = [] if self.empty else [name for name in found if Finalizer(name) not in self.remove]
        return list(dict.fromkeys([*kept, *(each.value for each in self.add)]))


@frozen
class Step:
    """One entry of a Stage's ``steps``: record an Event, change finalizers, patch, apply, delete.

    The actions that are set run in that order. ``apply`` creates another object.
    """

    event: Event | None = None
    finalizers: Finalizers | None = None
    patch: Patch | None = None
    apply: Patch | None = None
    delete: bool = False


@frozen
class Next:
    """A Stage's ``next`` field, which lists its actions in KWOK's older syntax."""

    event: Event | None = None
    finalizers: Finalizers | None = None
    delete: bool = False
    patches: tuple[Patch, ...] = ()
    status_template: str = ""
    status_subresource: str = "status"
    status_patch_as: Impersonation | None = None

    def steps(self) -> tuple[Step, ...]:
        """Return the same actions in the newer ``steps`` syntax."""
        status = Patch(
            self.status_template, self.status_subresource, "status", None, self.status_patch_as
        )
        patches = self.patches or ((status,) if self.status_template else ())
        first = Step(self.event, self.finalizers)
        return (first, *(Step(patch=each) for each in patches), Step(delete=self.delete))


@frozen
class ResourceRef:
    """The kind of object that a Stage applies to.

    Despite its name, ``api_group`` holds an apiVersion, such as ``apps/v1``.
    """

    kind: str
    api_group: str = "v1"


@frozen
class StageSpec:
    """The spec of a KWOK Stage: which objects it matches, its delay and its actions.

    A stage without a selector never runs. ``immediate_next_stage`` is accepted, but stages always
    behave as if it were true.
    """

    resource_ref: ResourceRef
    selector: Selector | None = None
    weight: int = 0
    weight_from: ValueFrom | None = None
    delay: Delay = Delay()
    next: Next = Next()
    steps: tuple[Step, ...] = ()
    immediate_next_stage: bool = False
