"""ResourceQuota controller: recalculates ``status.used``.

The API server charges each create in the same transaction. This controller only counts a new or
changed quota, and recounts when an object finishes, shrinks or is deleted. Usage is read live after
the quota and written only if the quota is unchanged, so no concurrent charge is lost
(pkg/controller/resourcequota).
"""

import sys

from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.api import BUILTIN, Kind, Object, StatusError, UnknownKind
from kube_actors.api.quotas import counted_as, is_counted, meter, recounted, resource_limited
from kube_actors.controllers.loop import (
    CachedObject,
    Controller,
    Count,
    Effect,
    Key,
    Question,
    Remember,
    RequeueAfter,
    Round,
    Survey,
    View,
    Watch,
    Whole,
    attribute_index,
    identity,
    key_of,
    split_key,
    whole,
)
from kube_actors.controllers.objects.statuses import write_status

RESYNC_S = 300.0
"""``--resource-quota-sync-period``; only this resync notices pods stuck in termination."""
UNKNOWN_KIND_RECHECK_S = 5.0
_QUOTAS = "resourcequotas"


@frozen
class QuotaRecord(Whole):
    """A cached ResourceQuota.

    ``limited`` holds the group resources that it limits, and ``terms`` its spec as a string.
    ``is_counted`` is true if its status has usage figures and the same hard limits as its spec.
    """

    limited: frozenset[str]
    terms: str
    is_counted: bool


@frozen
class Counted(CachedObject):
    """A cached object that counts against quotas.

    ``uses`` is a string that changes whenever the object's quota usage does.
    """

    uses: str


@frozen
class QuotaState:
    """A ResourceQuota and the API requests that list or count each resource it limits.

    ``unknown`` is true if some of those resources cannot be counted, such as ones that are not
    served.
    """

    quota: Object
    questions: dict[str, Question] = field(factory=dict)
    unknown: bool = False


def quota_record(obj: Object) -> QuotaRecord:
    """Build a ResourceQuota's cache record, noting whether its status matches its spec."""
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    hard = spec.get("hard") or {}
    limited = frozenset(resource_limited(name) for name in hard) - {""}
    counted = status.get("hard", {}) == hard and "used" in status
    return QuotaRecord(*identity(obj), whole(obj).blob, limited, str(spec), counted)


def reconcile(state: QuotaState, round_: Round) -> tuple[Effect, ...]:
    """Recalculate the quota's usage and write the status if it changed."""
    version = state.quota["metadata"]["resourceVersion"]
    if state.questions and not round_.answers:
        return (Remember(version), *state.questions.values())
    if round_.answers and round_.memory != version:
        # The cache has moved on during the count, which may lack an object that is charged.
        return (RequeueAfter(0),)
    found = dict(zip(state.questions, round_.need(*state.questions.values()), strict=True))
    # A resource that cannot be listed keeps its last usage, and the others are still counted.
    failed = {name for name, answer in found.items() if isinstance(answer, StatusError)}
    hard = (state.quota.get("spec") or {}).get("hard") or {}
    last = (state.quota.get("status") or {}).get("used") or {}
    kept = {name: last[name] for name in hard if name in last and resource_limited(name) in failed}
    listed = {name: answer for name, answer in found.items() if name not in failed}
    status = {"hard": hard, "used": kept | recounted(state.quota, listed, round_.now_s)}
    again_s = UNKNOWN_KIND_RECHECK_S if state.unknown or failed else RESYNC_S
    return (*write_status(state.quota, status), RequeueAfter(again_s))


def gather(view: View, key: Key) -> QuotaState | None:
    """Return a cached ResourceQuota with the API requests needed to recount its usage."""
    namespace, name = split_key(key)
    record: QuotaRecord | None = view.get(_QUOTAS, namespace, name)
    if record is None:
        return None
    questions: dict[str, Question] = {}
    for resource in sorted(record.limited):
        try:
            known = is_counted(view.kinds.find(resource))
        except UnknownKind:
            continue
        if known:
            ask = Count if meter(resource).plain else Survey
            questions[resource] = ask(resource, namespace, errors_ok=True)
    return QuotaState(record.object(), questions, len(questions) < len(record.limited))


def _quota_keys(view: View, old: QuotaRecord | None, new: QuotaRecord | None) -> list[Key]:
    """Enqueue a quota that is new, uncounted or has a changed spec; ignore usage updates."""
    if new is None:
        return _affected(view, _QUOTAS, old)
    if old is not None and old.terms == new.terms and new.is_counted:
        return []
    return [key_of(new.namespace, new.name)]


def _affected(view: View, resource: str, gone: CachedObject | None) -> list[Key]:
    assert gone is not None
    quotas = view.indexed(_QUOTAS, "namespace", gone.namespace)
    return [key_of(each.namespace, each.name) for each in quotas if resource in each.limited]


def _watch(kind: Kind) -> Watch:
    resource = kind.group_resource

    def project(obj: Object) -> Counted:
        return Counted(*identity(obj), sys.intern(counted_as(resource, obj)))

    def keys(view: View, old: Counted | None, new: Counted | None) -> list[Key]:
        unchanged = old is None or (new is not None and new.uses == old.uses)
        return [] if unchanged else _affected(view, resource, old)

    return Watch(resource, project, keys)


def _counted_kinds() -> tuple[Kind, ...]:
    chosen: dict[str, Kind] = {}
    for kind in BUILTIN.all():
        if is_counted(kind) and kind.group_resource != _QUOTAS:
            chosen.setdefault(kind.group_resource, kind)
    return tuple(chosen.values())


RESOURCE_QUOTA: Controller[QuotaState] = Controller(
    name="resourcequota",
    account="resourcequota-controller",
    watches=(
        Watch(
            _QUOTAS,
            quota_record,
            _quota_keys,
            {"namespace": attribute_index("namespace")},
            updated=True,
        ),
        *map(_watch, _counted_kinds()),
    ),
    gather=gather,
    reconcile=reconcile,
    interval_s=0.1,
    idle_without=_QUOTAS,
    custom=_watch,
)
