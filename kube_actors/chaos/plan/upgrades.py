"""Plans the fault ``upgrade``, and compares the two versions of an application. Pure."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Any, Final

from attrs import evolve

from kube_actors.api import Object
from kube_actors.chaos.plan.application import Application, Objects, can_roll, name_of
from kube_actors.chaos.plan.experiment import Experiment, is_wanted
from kube_actors.chaos.plan.plan import Chart, Plan, Version
from kube_actors.chaos.plan.visits import Page, Visit
from kube_actors.client import objects_of
from kube_actors.faults import Entry, Rollback, Schedule, Upgrade

UPGRADE: Final = "upgrade"
ROLLOUTS: Final = ("rollout-restart", UPGRADE, "rollback")
"""The faults that replace a workload's pods by its update strategy."""
_LEAD_S: Final = 3.0
"""The load runs for this long before an upgrade or a rollback begins."""
ROLLBACK: Final = Experiment("rollback", Schedule([Entry(_LEAD_S, Rollback())]))
_RATE: Final = 5.0
"""The least number of requests per second, since two versions may overlap only for a moment."""
_SECRET_SOURCES: Final = ("secret", "secretRef", "secretKeyRef")


def has_upgrade(schedule: Schedule | None) -> bool:
    """Check whether a schedule has the fault ``upgrade``."""
    return schedule is not None and any(each.fault.name == UPGRADE for each in schedule.entries)


def asks_for_upgrade(plan: Plan) -> bool:
    """Check whether the user has asked for an upgrade, which is then more than a default."""
    return bool(plan.upgrade_from) or UPGRADE in plan.faults or has_upgrade(plan.schedule)


def upgrade_experiments(plan: Plan) -> list[Experiment]:
    """Return the sweep's upgrade, if the plan has one."""
    is_due = plan.upgrade_from or (plan.upgrades_to_itself and is_wanted(UPGRADE, plan.faults))
    return [Experiment(UPGRADE, Schedule([Entry(_LEAD_S, Upgrade())]))] if is_due else []


def crashed_upgrade(pod: str, busy_s: float) -> Experiment:
    """Return an upgrade in which a new pod, which works for ``busy_s``, crashes halfway."""
    schedule = Schedule([Entry(_LEAD_S, Upgrade(pod, round(busy_s / 2, 2)))])
    return Experiment(UPGRADE, schedule, title=f"upgrade with a crash of {pod}*")


def before_upgrade(plan: Plan) -> Plan:
    """Return the plan that installs the version from which an upgrade starts."""
    if not (old := plan.upgrade_from):
        return plan
    rate = plan.rate or max(plan.load_rate, _RATE)
    return evolve(plan, manifests=old.manifests, charts=old.charts, rate=rate)


def defined_names(objects: Iterable[Object], namespace: str) -> set[str]:
    """Return ``kind/NAMESPACE/NAME`` for manifests; ``namespace`` is the default namespace."""
    pairs = ((str(obj.get("kind")).lower(), obj.get("metadata") or {}) for obj in objects)
    return {f"{kind}/{m.get('namespace') or namespace}/{m.get('name')}" for kind, m in pairs}


def dropped_names(old: Plan, new: Plan) -> set[str]:
    """Return the names of the objects that only the old version defines."""
    before, after = (defined_names(objects_of(p.manifests), p.namespace) for p in (old, new))
    return before - after


def replaced_services(app: Application, old: Plan, new: Plan) -> list[str]:
    """Return the Services of ``app`` that the new version renames.

    Such a Service is dropped, and a new Service gets its workloads or one of its ports.
    """
    dropped, added = dropped_names(old, new), dropped_names(new, old)
    services = (obj for obj in objects_of(new.manifests) if obj.get("kind") == "Service")
    new_services = [obj for obj in services if defined_names([obj], new.namespace) <= added]
    new_ports = set(_values_at(new_services, ("port",)))
    kept = (behind for name, behind in app.services.items() if name not in dropped)
    served = {workload for behind in kept for workload in behind}

    def has_successor(name: str) -> bool:
        orphans, ports = set(app.services[name]) - served, _values_at(app.specs[name], ("port",))
        return bool(orphans - dropped or (orphans and not new_ports.isdisjoint(ports)))

    return [
        name for name in app.services if new_services and name in dropped and has_successor(name)
    ]


def shares_objects(chart: Chart, plan: Plan) -> bool:
    """Check whether another source of the plan also defines one of a chart's objects."""
    objects = objects_of(plan.manifests)
    own = defined_names(objects[chart.span.start : chart.span.stop], plan.namespace)
    others = (*objects[: chart.span.start], *objects[chart.span.stop :])
    return not own.isdisjoint(defined_names(others, plan.namespace))


def for_both_versions(visit: Visit, new: Plan, fresh: Visit | None) -> Visit:
    """Adapt a visit of the old version, so that the new version can pass too.

    The paths of probes and Ingresses that the new version lacks are left out. A page may also be
    answered as in ``fresh``, the visit of a new installation of the new version.
    """
    texts = _values_at(objects_of(new.manifests), ("path",))
    paths = {"/", *(f"/{text.removeprefix('/')}" for text in texts if isinstance(text, str))}
    fresh_pages = {page.path: page for page in fresh.pages} if fresh else {}

    def widened(page: Page) -> Page:
        other = fresh_pages.get(page.path, page)
        return page._replace(
            usual_statuses=page.usual_statuses | {s for s in other.usual_statuses if s < 500},
            usual_path=page.usual_path if page.usual_path == other.usual_path else "",
            has_body=page.has_body and other.has_body,
            timeout_s=max(page.timeout_s, other.timeout_s),
        )

    kept = (page for page in visit.pages if page.path in paths or page.grpc_service is not None)
    return evolve(visit, pages=tuple(map(widened, kept)))


def input_objects(plan: Plan) -> list[Object]:
    """Return the objects and hooks of both versions, including those that no run installs."""
    versions: list[Plan | Version] = [plan, plan.upgrade_from] if plan.upgrade_from else [plan]
    hooks = (hook for each in versions for chart in each.charts for hook in chart.hooks)
    objects = (obj for each in versions for obj in objects_of(each.manifests))
    return [*objects, *hooks, *plan.upgrade_objects]


def changed_secrets(before: Objects, after: Objects) -> dict[str, list[str]]:
    """Return the keys whose values differ, by the name of their Secret; Helm's own are left out."""
    old = {name_of(secret): secret.get("data") or {} for secret in before.get("secrets", ())}
    changed = {}
    for secret in after.get("secrets", ()):
        data, earlier = secret.get("data") or {}, old.get(name_of(secret), {})
        keys = sorted(key for key in data.keys() & earlier.keys() if data[key] != earlier[key])
        if keys and not secret.get("type", "").startswith("helm.sh/"):
            changed[name_of(secret)] = keys
    return changed


def stale_workloads(before: Objects, after: Objects, secrets: Collection[str]) -> list[str]:
    """Return the workloads that use one of the ``secrets``, and whose pods an upgrade has kept."""
    old, stale = Application.of(before).workloads, []
    for name, workload in Application.of(after).workloads.items():
        sources = _values_at(workload.template["spec"], _SECRET_SOURCES)
        names = (each.get("secretName") or each.get("name") for each in sources)
        used = {f"secret/{name.split('/')[1]}/{each}" for each in names}
        is_kept = name in old and old[name].template == workload.template
        if is_kept and can_roll(workload.object) and not used.isdisjoint(secrets):
            stale.append(name)
    return stale


def _values_at(value: Any, keys: Sequence[str]) -> Iterator[Any]:
    """Yield the values of these keys, at any depth."""
    if isinstance(value, dict):
        yield from (value[key] for key in keys if value.get(key))
        value = list(value.values())
    for item in value if isinstance(value, list) else ():
        yield from _values_at(item, keys)
