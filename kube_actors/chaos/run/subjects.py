"""Chooses the Services that a chaos test measures, and waits for them to answer requests."""

from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

import anyio

from kube_actors.chaos.plan import (
    Application,
    Objects,
    Plan,
    Probe,
    Visit,
    slices_by_service,
    standby_services,
)
from kube_actors.chaos.record import Note, ScriptedProbe, Silence, Unloaded
from kube_actors.chaos.run.dialer import SCRIPTED, Dialer
from kube_actors.chaos.run.targets import Targets
from kube_actors.chaos.run.visits import WARM_UP_S

Subject = tuple[str, Probe | None]
"""The name of a Service, and its ``--probe`` if it has one."""
_ENDPOINTS_S: Final = 30.0
"""The time for a program to elect a leader and make it the endpoint, once all pods are ready."""
_LISTEN_S: Final = 60.0
_PERIOD_S_MAX: Final = 5.0


class Subjects(NamedTuple):
    """The Services to measure, the excluded Services and workloads, and notes for the report."""

    services: list[Subject]
    left_out: set[str]
    notes: list[Note]


def choose_subjects(plan: Plan, objects: Objects, dialer: Dialer) -> Subjects:
    """Choose the Services to measure: all but external, excluded and intentionally empty ones.

    Raises:
        ValueError: An excluded Service does not exist, or is the target of a ``--probe`` or of the
            test's writes.
    """
    app, notes = Application.of(objects), list[Note]()
    probed = {probe.service_name for probe in plan.probes}
    written = plan.requests and plan.requests.write.target.service_name
    excluded: set[str] = set()
    for text, name in zip(plan.excluded, plan.excluded_services, strict=True):
        if name not in app.specs:
            raise ValueError(f"--exclude {text}: there is no {name}")
        if name in probed or name == written:
            raise ValueError(f"--exclude {text}: --probe or --requests names the same Service")
        excluded |= {name, *app.services.get(name, ())}
    services: list[Subject] = [(probe.service_name, probe) for probe in plan.probes]
    standby = standby_services(objects)
    slices = slices_by_service(objects)
    with_endpoints = {name for name in slices if any(s.get("endpoints") for s in slices[name])}
    for name, spec in sorted(app.specs.items()):
        is_builtin = name == "service/default/kubernetes" or name.startswith("service/kube-system/")
        if name in probed | excluded or (is_builtin and name not in app.services):
            continue
        if name not in app.services and (spec["type"] == "ExternalName" or name in with_endpoints):
            notes.append(Unloaded(name))
        elif name in standby and name not in with_endpoints and name != written:
            notes.append(Unloaded(name, standby[name]))
            excluded.add(name)
        else:
            services.append((name, None))
    for probe in plan.probes:
        workloads = (app.workloads[name] for name in app.services.get(probe.service_name, ()))
        pods = [pod for workload in workloads for pod in workload.pods]
        kinds = {dialer.kind_of(pod, c["image"]) for pod in pods for c in pod["spec"]["containers"]}
        if kinds == {SCRIPTED}:
            notes.append(ScriptedProbe(probe))
    return Subjects(services, excluded, notes)


def patience_s(plan: Plan, probe: Probe | None, silence: Silence) -> float:
    """Return how long to wait for a Service's first answer.

    A Service of which no pod answers gets the full ``--recover`` timeout.
    """
    if probe or silence.is_scripted:
        return plan.recover_s
    if not silence.endpoints:
        return min(_ENDPOINTS_S, plan.recover_s)
    return min(_LISTEN_S, plan.recover_s) if silence.answering else plan.recover_s


async def await_answers(
    plan: Plan, subjects: Sequence[Subject], targets: Targets, objects: Callable[[], Objects]
) -> tuple[dict[Subject, Silence], float]:
    """Wait until each endpoint of the measured Services has answered a request.

    Returns the Services that did not answer in time, and the time waited.
    """
    began_s, waited_s = anyio.current_time(), 0.0
    while True:
        current = objects()
        app, silent = Application.of(current), {}
        is_warm = waited_s >= min(WARM_UP_S, plan.recover_s)
        for name, probe in subjects:
            if name not in app.specs:
                continue
            if silence := await targets.try_out(name, probe, app, current, is_warm=is_warm):
                silent[name, probe] = silence
        waited_s, subjects = anyio.current_time() - began_s, list(silent)
        is_late = all(waited_s >= patience_s(plan, key[1], found) for key, found in silent.items())
        # A probe fails only after it has been tried in each of its forms.
        if is_late and (is_warm or not any(probe for _, probe in silent)):
            return silent, waited_s
        await anyio.sleep(min(1 + waited_s // 30, _PERIOD_S_MAX))


async def explore_services(
    plan: Plan, names: Sequence[str], targets: Targets, objects: Objects
) -> dict[str, Visit]:
    """Find the HTTP pages that the load generator will fetch from each Service in ``names``.

    Services whose pods run no program are left out.
    """
    app, found = Application.of(objects), dict[str, Visit]()
    written = plan.requests and not plan.client and plan.requests.write.target.service_name
    # A site without a working page fails the run, so it gets as much time as a silent Service.
    is_needed = not (plan.write_check or plan.probes)
    deadline_s = anyio.current_time() + (plan.recover_s if is_needed else 0)

    async def explore(name: str) -> None:
        while visit := await targets.explore(name, app, objects, plan.recover_s):
            found[name] = visit
            if not visit.failure or anyio.current_time() >= deadline_s:
                return
            await anyio.sleep(_PERIOD_S_MAX)

    async with anyio.create_task_group() as tasks:
        for name in (name for name in names if name in app.services and name != written):
            if plan.real_time:
                tasks.start_soon(explore, name)
            else:
                # On virtual time, waiting costs nothing.
                await explore(name)
    return dict(sorted(found.items()))
