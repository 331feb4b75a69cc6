"""The Stage schema, in its older form (``next``, ``key``) and newer form (``steps``, ``jq``)."""

from typing import Literal

from attrs import Factory, frozen

Operator = Literal["In", "NotIn", "Exists", "DoesNotExist"]


@frozen
class Source:
    """A CEL or jq expression, as a string."""

    expression: str


@frozen
class ValueFrom:
    """An expression that reads a weight, a duration or a time from the object."""

    cel: Source | None = None
    jq: Source | None = None
    expression_from: str = ""


@frozen
class Requirement:
    """A condition on the results of the jq query ``key``."""

    key: str = ""
    operator: Operator = "Exists"
    values: tuple[str, ...] = ()


@frozen
class Match(Requirement):
    """One selector condition: ``cel``, ``jq``, or else its own ``Requirement`` fields."""

    cel: Source | None = None
    jq: Requirement | None = None


@frozen
class Selector:
    """A stage's selector; all conditions must hold."""

    match_labels: dict[str, str] = Factory(dict)
    match_annotations: dict[str, str] = Factory(dict)
    match_expressions: tuple[Match, ...] = ()


@frozen
class Delay:
    """A random delay between the duration and the jitter value; just the latter if smaller."""

    duration_milliseconds: int = 0
    duration_from: ValueFrom | None = None
    jitter_duration_milliseconds: int | None = None
    jitter_duration_from: ValueFrom | None = None


@frozen
class Impersonation:
    """The user to impersonate for a write."""

    username: str


@frozen
class Patch:
    """A patch as a Go template of YAML, for the top-level field ``root`` or the whole object."""

    template: str
    subresource: str = ""
    root: str = ""
    type: Literal["json", "merge", "strategic", "apply"] | None = None
    impersonation: Impersonation | None = None


@frozen
class Event:
    """An Event to record for the object."""

    type: str = "Normal"
    reason: str = ""
    message: str = ""


@frozen
class Finalizer:
    """A finalizer name."""

    value: str


@frozen
class Finalizers:
    """Finalizer changes of a Stage: drop ``remove`` (all if ``empty``), then append ``add``."""

    add: tuple[Finalizer, ...] = ()
    remove: tuple[Finalizer, ...] = ()
    empty: bool = False

    def after(self, found: list[str]) -> list[str]:
        """Apply the changes to an object's finalizers."""
        kept = [] if self.empty else [name for name in found if Finalizer(name) not in self.remove]
        return list(dict.fromkeys([*kept, *(each.value for each in self.add)]))


@frozen
class Step:
    """One step's actions, run in field order; ``apply`` creates another object."""

    event: Event | None = None
    finalizers: Finalizers | None = None
    patch: Patch | None = None
    apply: Patch | None = None
    delete: bool = False


@frozen
class Next:
    """The older form of ``steps``."""

    event: Event | None = None
    finalizers: Finalizers | None = None
    delete: bool = False
    patches: tuple[Patch, ...] = ()
    status_template: str = ""
    status_subresource: str = "status"
    status_patch_as: Impersonation | None = None

    def steps(self) -> tuple[Step, ...]:
        """Convert to the newer form."""
        status = Patch(
            self.status_template, self.status_subresource, "status", None, self.status_patch_as
        )
        patches = self.patches or ((status,) if self.status_template else ())
        first = Step(self.event, self.finalizers)
        return (first, *(Step(patch=each) for each in patches), Step(delete=self.delete))


@frozen
class ResourceRef:
    """The kind that a stage applies to; ``api_group`` is an apiVersion."""

    kind: str
    api_group: str = "v1"


@frozen
class StageSpec:
    """A Stage's spec. Without a selector it never runs; ``immediate_next_stage`` is always on."""

    resource_ref: ResourceRef
    selector: Selector | None = None
    weight: int = 0
    weight_from: ValueFrom | None = None
    delay: Delay = Delay()
    next: Next = Next()
    steps: tuple[Step, ...] = ()
    immediate_next_stage: bool = False
