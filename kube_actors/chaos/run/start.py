"""Starts a plan's application, and learns how it behaves without faults."""

from functools import partial
from random import Random
from typing import Final

import anyio
from anyio.abc import TaskStatus

from kube_actors.api.storage import FUSE_PROVISIONER
from kube_actors.campaign import find_unknown_name
from kube_actors.campaign.runner import settle
from kube_actors.chaos.plan import (
    Application,
    Chart,
    ClientFile,
    FreshInstall,
    Requests,
    dropped_names,
    for_both_versions,
    replaced_services,
    retrying_jobs,
)
from kube_actors.chaos.record import NoDisks, Notice, RequestsFail, Silence, UnreadWorkload
from kube_actors.chaos.run.clients.copies import open_copies
from kube_actors.chaos.run.clients.data_client import DataClient
from kube_actors.chaos.run.clients.file_client import FileClient
from kube_actors.chaos.run.clients.http_client import HttpClient
from kube_actors.chaos.run.clients.operation_log import OperationLog
from kube_actors.chaos.run.clients.pool import ClientPool
from kube_actors.chaos.run.clients.workload_clients import WorkloadClients
from kube_actors.chaos.run.clients.writer import Writer
from kube_actors.chaos.run.first_start import FirstStart
from kube_actors.chaos.run.health import (
    RunStopped,
    Unhealthy,
    await_health,
    await_job_retries,
    failed_check,
    missing_replicas,
    unstartable_job,
)
from kube_actors.chaos.run.helm import HelmFailed
from kube_actors.chaos.run.installation import Installation
from kube_actors.chaos.run.manifests import all_objects, install
from kube_actors.chaos.run.real_pods import (
    choose_disks,
    pod_faults,
    real_nodes,
    spared_volumes,
    use_disks,
    watch_clock,
    write_back,
)
from kube_actors.chaos.run.subjects import await_answers, choose_subjects, explore_services

_AUTOSCALER_S: Final = 20.0


async def start_application(installation: Installation, fresh: FreshInstall) -> None:
    """Apply the manifests, wait until they are ready, and choose the targets of the load.

    ``fresh`` is used only if the installed version is to be upgraded.

    Raises:
        RunStopped: The application does not become healthy.
        ValueError: The plan does not fit the application.
    """
    plan, cluster, setup = installation.plan, installation.cluster, installation.setup
    if cluster.wiring.address_note:
        setup.notes.append(Notice(cluster.wiring.address_note))
    is_real = bool(real_nodes(cluster))
    no_disks = await _prepare_real_nodes(installation) if is_real else None
    await installation.survey.start()
    first_start = FirstStart(installation)
    await _install(installation, is_real=is_real)
    first_start.note_installed()
    await _await_ready(installation)
    if await first_start.await_restart():
        await _await_ready(installation)
    left_out, uneven = await _await_services(installation)
    app = Application.of(objects := installation.objects())
    installation.update_record(application=app, real_pod_faults=pod_faults(cluster))
    if installation.points and not (is_real and _has_fuse_volume(app)):
        raise ValueError(
            "the schedule's disk-point needs real pods with a PersistentVolumeClaim, and FUSE; "
            "add --skip-idle, and see `kube-actors doctor`"
        )
    if setup.placement:
        setup.notes += setup.placement.finish(app)
    if is_real:
        setup.notes += spared_volumes(app, objects, no_disks)
    if is_real and (plan.skip_idle or app.on_disks):
        await installation.host.tasks.start(write_back, cluster)
    await _begin_writes(installation)
    if await first_start.await_restart(is_last=True):
        await _await_ready(installation)
    await installation.survey.finish_start()
    await installation.find_primaries()
    if installation.client:
        await _load_with_writes(installation, installation.client)
    if plan is setup.upgraded:
        await _begin_tests(installation)
    else:
        left_out |= await _prepare_upgrade(installation, fresh)
    objects, visits = installation.objects(), installation.record.visits
    installation.targets.aim(
        app, plan.probes, objects, left_out=left_out, partial=uneven, visits=visits
    )
    installation.update_record(scripted=installation.scripted_images())


def _has_fuse_volume(app: Application) -> bool:
    return any(FUSE_PROVISIONER in own for own in app.provisioners.values())


async def _prepare_real_nodes(installation: Installation) -> NoDisks | None:
    """Start observing real pods, and give them disks. Returns why they get none, if so."""
    plan, cluster, host = installation.plan, installation.cluster, installation.host
    host.tasks.start_soon(installation.containers.watch_cpu)
    host.tasks.start_soon(watch_clock, plan)
    cluster.faults.seed_volumes(host.seed)  # In real time, the cluster's seed is random.
    cluster.properties.include_all_containers()
    host.tasks.start_soon(cluster.properties.watch)
    choice = choose_disks(plan, real_nodes(cluster), has_points=bool(installation.points))
    if isinstance(choice, NoDisks):
        return choice
    installation.setup.storage.provisioner = choice
    return await use_disks(cluster.client, all_objects(plan), choice)


async def _install(installation: Installation, *, is_real: bool) -> None:
    """Install the application, and start watching its API objects."""
    plan, storage, mirror = installation.plan, installation.setup.storage, installation.mirror
    client, tasks = installation.cluster.client, installation.host.tasks
    objects, charts = all_objects(plan), plan.installed_charts
    await storage.prepare(client, [objects[n] for chart in charts for n in chart.span])
    if is_real:
        storage.provision(client, tasks)
    has_programs = bool(plan.cluster.get("images"))
    # A hook may need a volume. A program, which may be the provisioner, must be installed first.
    simulates_first = charts and not (is_real or has_programs)
    if simulates_first:
        await storage.simulate(client, has_programs=False)
    helm = installation.helm

    async def unready() -> Unhealthy | None:
        return missing_replicas(mirror.objects())

    async def install_chart(chart: Chart) -> None:
        if chart.upgrades_earlier:
            await settle(unready, timeout_s=plan.recover_s, stable_s=0)
            await helm.upgrade(chart, waits=False)
        else:
            await helm.install(chart, waits=plan.installs_with_wait)

    async def follow_objects(task_status: TaskStatus[None]) -> None:
        async with mirror.following():
            await mirror.catch_up()
            task_status.started()
            await anyio.sleep_forever()

    def follow_hooks(plurals: set[str]) -> None:
        helm.observe(mirror.objects())
        _follow_containers(installation, plurals)

    if charts:
        mirror.on_change = follow_hooks
        await tasks.start(follow_objects)
    try:
        await install(plan, client, install_chart)
    except HelmFailed as failure:
        raise RunStopped(failure.problem, failure.subject, installation.host.now_s) from None
    if not (is_real or simulates_first):
        await storage.simulate(client, has_programs=has_programs)
    await (mirror.catch_up() if charts else tasks.start(follow_objects))


def _follow_containers(installation: Installation, plurals: set[str]) -> None:
    if "pods" in plurals:
        installation.containers.follow(installation.objects())


async def _await_ready(installation: Installation) -> None:
    """Wait until all workloads are ready, all Jobs can start, and the ``--always`` checks hold."""
    plan, objects = installation.plan, installation.objects

    async def diagnose() -> Unhealthy | None:
        current = objects()
        unready = missing_replicas(current) or unstartable_job(current)
        return unready or failed_check(plan.always, current)

    if misspelt := find_unknown_name((*plan.always, *plan.expect), objects()):
        raise ValueError(misspelt)
    installation.mirror.on_change = partial(_follow_containers, installation)
    # An autoscaler may not have scaled its workload to minReplicas yet.
    if objects().get("horizontalpodautoscalers"):
        await anyio.sleep(_AUTOSCALER_S)
    await await_health(diagnose, plan.always, objects, plan.recover_s)

    # Only a Job that has failed for good fails the run, so wait for the outcome of its retries.
    if retrying_jobs(objects()):
        await await_job_retries(objects)


async def _await_services(installation: Installation) -> tuple[set[str], set[str]]:
    """Wait until the Services answer.

    Returns the Services that the load generator must leave out, and the Services of which only
    some endpoints answered.
    """
    plan, objects, targets = installation.plan, installation.objects, installation.targets
    subjects = choose_subjects(plan, objects(), installation.dialer)
    installation.setup.notes += subjects.notes
    silent, waited_s = await await_answers(plan, subjects.services, targets, objects)
    silences = {name: silence for (name, probe), silence in silent.items() if not probe}
    installation.update_record(silences=silences, excluded=tuple(plan.excluded_services))
    for (_, probe), silence in silent.items():
        if probe:
            raise RunStopped(RequestsFail(silence.reason), f"service/{probe}", round(waited_s))
    uneven = {name for name, silence in silences.items() if silence.answering}
    left_out = subjects.left_out | (silences.keys() - uneven)
    plain = [name for name, probe in subjects.services if not probe and name not in left_out]
    installation.update_record(visits=await explore_services(plan, plain, targets, objects()))
    return left_out, uneven


async def _begin_tests(installation: Installation) -> None:
    """Find the tests of ``--suite`` that pass. Raises ValueError if no test does."""
    left_out = await installation.suite.choose_tests()
    installation.setup.notes += left_out
    installation.update_record(has_tests=installation.suite.has_tests)
    if left_out and not installation.suite.has_tests:
        first = left_out[0]
        how = "fails at its second run" if first.has_passed else "fails"
        raise ValueError(
            f"--suite: no test keeps passing before any fault, on a new installation of -f; "
            f"`{first.test.name}` {how}: "
            f"{first.test.message}. Try the command under `kube-actors run`"
        )


async def _prepare_upgrade(installation: Installation, fresh: FreshInstall) -> set[str]:
    """Choose the pages and the user's tests that must work across an upgrade.

    Returns the names of the objects that the new version drops, which get no requests.
    """
    old, new, known = installation.plan, installation.setup.upgraded, installation.record
    await installation.suite.choose_tests(failing_on_new_version=fresh.failing_tests)
    replaced = replaced_services(known.application, old, new)
    reason = "could not follow the upgrade, which puts another Service in its place"
    visits = {
        n: for_both_versions(v, new, dict(fresh.visits).get(n)) for n, v in known.visits.items()
    }
    installation.update_record(
        has_tests=installation.suite.has_tests,
        visits=visits,
        silences={**known.silences, **dict.fromkeys(replaced, Silence(reason, 0, 0, False))},
    )
    return dropped_names(old, new)


async def _begin_writes(installation: Installation) -> None:
    """Open the plan's client, if it has one, and wait until its first writes and reads succeed."""
    plan = installation.plan
    if plan.client:
        client = await _open_client_file(installation, plan.client)
    elif plan.requests:
        client = await _open_requests(installation, plan.requests)
    else:
        return
    installation.client = client
    if problem := await client.begin(plan.first_write_timeout_s):
        raise RunStopped(problem, client.subject, plan.first_write_timeout_s)
    installation.setup.notes += (UnreadWorkload(*each) for each in client.unread.items())


async def _open_client_file(installation: Installation, file: ClientFile) -> DataClient:
    plan, host, objects = installation.plan, installation.host, installation.objects
    app = installation.record.application
    if not app.workloads:
        raise ValueError("--client has nothing to talk to: the manifests have no pod")
    make_copy = await host.tasks.start(
        open_copies, file, plan.workload, host.cluster, plan.namespace, installation.logs
    )
    subject = installation.survey.written_to(app)
    if plan.workload:
        log = OperationLog.first(plan.workload, file.functions, host.seed)
        pool = ClientPool(make_copy, objects)
        return WorkloadClients(file, subject, pool, log, Random(f"{host.seed}/locks"))
    tag = app.workloads[min(app.workloads)].object["metadata"]["uid"][:6]
    return Writer(file, subject, FileClient(make_copy, objects), tag, lambda: host.now_s)


async def _open_requests(installation: Installation, requests: Requests) -> DataClient:
    host, targets, written = installation.host, installation.targets, requests.write.target
    for probe in dict.fromkeys((written, requests.read.target)):
        targets.route(probe, installation.record.application, installation.objects())
    # A UID follows the seed on virtual time, and is new in each real run.
    service = await host.cluster.client.get("services", written.service, written.namespace)
    tag = service["metadata"]["uid"][:6]
    targets.add_writes(written)
    client = HttpClient(requests, targets)
    return Writer(requests, written.service_name, client, tag, lambda: host.now_s)


async def _load_with_writes(installation: Installation, client: DataClient) -> None:
    """Learn how many writes the standby replicas refuse, and make the writes part of the load."""
    plan, app, targets = installation.plan, installation.record.application, installation.targets
    behind = app.services.get(client.subject, (client.subject,))
    pods = sum(len(app.workloads[name].pods) for name in behind)
    await targets.standbys.learn(client.write, pods, is_round_robin=not plan.client)
    if plan.client:
        targets.add_client(client.subject, app, installation.objects())
