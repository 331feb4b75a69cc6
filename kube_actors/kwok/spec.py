"""What a Stage says: the older way (``next``, ``key``) and the newer (``steps``, ``jq``)."""

from typing import Literal

from attrs import Factory, frozen

Operator = Literal["In", "NotIn", "Exists", "DoesNotExist"]


@frozen
class Source:
    """The text of an expression."""

    expression: str


@frozen
class ValueFrom:
    """Where in the object a number or a time is found."""

    cel: Source | None = None
    jq: Source | None = None
    expression_from: str = ""


@frozen
class Requirement:
    """What the results of the query ``key`` must be."""

    key: str = ""
    operator: Operator = "Exists"
    values: tuple[str, ...] = ()


@frozen
class Match(Requirement):
    """One condition; itself a requirement if it has neither of these."""

    cel: Source | None = None
    jq: Requirement | None = None


@frozen
class Selector:
    """All of it must hold."""

    match_labels: dict[str, str] = Factory(dict)
    match_annotations: dict[str, str] = Factory(dict)
    match_expressions: tuple[Match, ...] = ()


@frozen
class Delay:
    """Between the duration and the jitter; the jitter, if that is less."""

    duration_milliseconds: int = 0
    duration_from: ValueFrom | None = None
    jitter_duration_milliseconds: int | None = None
    jitter_duration_from: ValueFrom | None = None


@frozen
class Impersonation:
    """Who writes."""

    username: str


@frozen
class Patch:
    """A Go template of YAML, for the field ``root`` or for all of an object."""

    template: str
    subresource: str = ""
    root: str = ""
    type: Literal["json", "merge", "strategic", "apply"] | None = None
    impersonation: Impersonation | None = None


@frozen
class Event:
    """What is told about the object."""

    type: str = "Normal"
    reason: str = ""
    message: str = ""


@frozen
class Finalizer:
    """One, by its name."""

    value: str


@frozen
class Finalizers:
    """Which go, all if ``empty``, and which come then."""

    add: tuple[Finalizer, ...] = ()
    remove: tuple[Finalizer, ...] = ()
    empty: bool = False

    def after(self, found: list[str]) -> list[str]:
        """Return what becomes of those that an object has."""
        kept = [] if self.empty else [name for name in found if Finalizer(name) not in self.remove]
        return list(dict.fromkeys([*kept, *(each.value for each in self.add)]))


@frozen
class Step:
    """What is done, in this order; ``apply`` makes another object."""

    event: Event | None = None
    finalizers: Finalizers | None = None
    patch: Patch | None = None
    apply: Patch | None = None
    delete: bool = False


@frozen
class Next:
    """The older way to say steps."""

    event: Event | None = None
    finalizers: Finalizers | None = None
    delete: bool = False
    patches: tuple[Patch, ...] = ()
    status_template: str = ""
    status_subresource: str = "status"
    status_patch_as: Impersonation | None = None

    def steps(self) -> tuple[Step, ...]:
        """Say it the newer way."""
        status = Patch(
            self.status_template, self.status_subresource, "status", None, self.status_patch_as
        )
        patches = self.patches or ((status,) if self.status_template else ())
        first = Step(self.event, self.finalizers)
        return (first, *(Step(patch=each) for each in patches), Step(delete=self.delete))


@frozen
class ResourceRef:
    """``api_group`` is an apiVersion."""

    kind: str
    api_group: str = "v1"


@frozen
class StageSpec:
    """Without a selector it is never played. What follows a stage always does so at once."""

    resource_ref: ResourceRef
    selector: Selector | None = None
    weight: int = 0
    weight_from: ValueFrom | None = None
    delay: Delay = Delay()
    next: Next = Next()
    steps: tuple[Step, ...] = ()
    immediate_next_stage: bool = False
