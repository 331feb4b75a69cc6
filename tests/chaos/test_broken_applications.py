"""An application that is broken without any fault does not pass, and no fault gets the blame."""

import json

import anyio
import pytest
from attrs import evolve

from kube_actors import chaos, faults
from kube_actors.chaos.judge.reachability import find_dead_ends
from kube_actors.chaos.plan import Application, Visit
from kube_actors.chaos.plan.visits import Page, path_with_server_errors
from kube_actors.chaos.record import Traffic
from kube_actors.chaos.search import conclude
from tests.chaos.judge.records import PLAN, WEB, down, ended, outcome, record
from tests.chaos.test_groups import objects_of
from tests.chaos.test_verdict import app, chaos_run, plan_of

LIMITS = chaos.Limits(errors=0)
LIMITED = evolve(PLAN, limits=LIMITS)
PREFIX = "simulate.kube-actors.dev/"
HTTP = {"name": "http", "port": 80, "targetPort": 8080, "protocol": "TCP"}
MISSPELT = {"name": "grpc", "port": 90, "targetPort": "grcp", "protocol": "TCP"}


def manifest(kind, spec, version="networking.k8s.io/v1"):
    metadata = {"name": "web", "namespace": "default"}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec}


def run_with(service=(), **objects):
    spec = {"selector": {"app": "web"}, "ports": [HTTP], **dict(service)}
    found = objects_of(web=(1, "web")) | {"services": [manifest("Service", spec, "v1")]}
    return record(application=Application.of(found), objects=objects, traffic=down(()))


def ingress(*backends):
    paths = [{"backend": {"service": {"name": name, "port": port}}} for name, port in backends]
    spec = {"defaultBackend": paths[0]["backend"], "rules": [{"http": {"paths": paths[1:]}}]}
    return {"ingresses": [manifest("Ingress", spec)]}


def policy(*rules, selector=None, kind="Ingress"):
    spec = {"podSelector": selector or {}, "policyTypes": [kind], "ingress": list(rules)}
    return manifest("NetworkPolicy", spec)


PROXY = {"from": [{"namespaceSelector": {"matchLabels": {"name": "proxy"}}}]}
CALICO = manifest("NetworkPolicy", {}, "crd.projectcalico.org/v1")


@pytest.mark.parametrize(
    ("objects", "expected"),
    [
        (ingress(("web", {"number": 80}), ("web", {"name": "http"})), "passes"),
        (ingress(("redirect", {"name": "use-annotation"})), "passes"),
        (ingress(("elsewhere", {"number": 80})), "fails"),
        (ingress(("web", {"number": 80}), ("web", {"number": 81})), "fails"),
        (ingress(("web", {"name": "https"})), "fails"),
        (ingress(("web", {"number": 90})) | {"service": {"ports": [HTTP, MISSPELT]}}, "fails"),
        (ingress(("web", {"number": 80})) | {"service": {"ports": [HTTP, MISSPELT]}}, "passes"),
        ({"networkpolicies": [policy()]}, "fails"),
        ({"networkpolicies": [policy({"ports": [{"port": 80}]})]}, "fails"),
        ({"networkpolicies": [policy(), policy(PROXY | {"ports": [{"port": 8080}]})]}, "passes"),
        ({"networkpolicies": [policy(selector={"matchLabels": {"app": "db"}})]}, "passes"),
        ({"networkpolicies": [policy(kind="Egress")]}, "passes"),
        ({"networkpolicies": [policy(), CALICO]}, "warns"),
        ({"networkpolicies": [policy()], "service": {"clusterIP": "None"}}, "warns"),
        (
            {"networkpolicies": [policy()], "service": {"ports": [HTTP | {"name": "metrics"}]}},
            "warns",
        ),
    ],
)
def test_a_route_to_nowhere_is_reported_and_fails_if_it_is_certain(objects, expected):
    run = run_with(**objects)
    assert bool(find_dead_ends(run)) == (expected != "passes")
    assert outcome(PLAN, run) == (["reachable"] if expected == "fails" else [])
    excluded = (WEB, "service/default/elsewhere")
    assert outcome(LIMITED, evolve(run, traffic={}, excluded=excluded)) == []


def test_a_site_without_a_working_page_fails_unless_writes_measure_its_pods():
    run = evolve(run_with(), visits={WEB: Visit(failure="got status 500 for /")})
    writes = {f"{WEB}:writes": Traffic.of(run.application.services[WEB], 60, 1, {})}
    assert outcome(PLAN, run) == ["reachable"]
    assert outcome(PLAN, evolve(run, traffic=run.traffic | writes)) == []
    assert list(conclude(PLAN, run).unmeasured) == [WEB]


@pytest.mark.parametrize(
    ("statuses", "public", "expected"),
    [
        ({"/": {200, 500}}, [], "/"),
        ({"/": {200}, "/api": {503}}, ["/", "/api"], "/api"),
        ({"/": {500}, "/api": {200}}, ["/api"], ""),
        ({"/": {501}, "/healthz": {200}}, [], ""),
    ],
)
def test_a_5xx_before_faults_counts_only_on_public_paths(statuses, public, expected):
    pages = [Page(path, usual_statuses=frozenset(each)) for path, each in statuses.items()]
    assert path_with_server_errors(pages, public) == expected


def failed_job(second=0, **metadata):
    time = f"1970-01-01T00:00:0{second}Z"
    job = manifest("Job", {"template": {"spec": {"containers": []}}}, "batch/v1")
    job["metadata"] |= {"uid": "1", **metadata}
    condition = {"type": "Failed", "status": "True", "lastTransitionTime": time}
    return record(objects={"jobs": [job | {"status": {"conditions": [condition]}}]})


@pytest.mark.parametrize(
    "run",
    [
        failed_job(second=5),
        failed_job(annotations={"helm.sh/hook": "test"}),
        evolve(failed_job(), series=faults.Schedule()),
        evolve(failed_job(), refusals=((None, "postgres", 5432),)),
        evolve(failed_job(), exits=(ended(-5, code=127, is_server=False),)),
    ],
)
def test_a_failed_job_is_no_finding_if_a_fault_or_the_test_may_be_the_cause(run):
    assert outcome(PLAN, run) == []
    assert outcome(PLAN, failed_job()) == ["start"]
    assert outcome(PLAN, failed_job(ownerReferences=[{"kind": "CronJob"}])) == ["start"]


@pytest.mark.parametrize(
    ("policy", "failures", "passes"),
    [("Never", 9, False), ("OnFailure", 9, False), ("Never", 3, True)],
)
def test_a_migration_fails_the_start_only_once_its_retries_are_used_up(policy, failures, passes):
    attempts = []

    async def migrate(container):
        attempts.append(container)
        await anyio.sleep(2)
        if len(attempts) <= failures:
            raise RuntimeError("no such column")

    pod = {"restartPolicy": policy, "containers": [{"name": "main", "image": "migrate"}]}
    job = manifest("Job", {"backoffLimit": 3, "template": {"spec": pod}}, "batch/v1")
    images = {"images": {"migrate": migrate}}
    plan = plan_of([*app("web"), job], faults.PodKill("pod/*"), cluster=images)
    result = chaos.run_once(evolve(plan, schedule=faults.Schedule()), 0)
    found = [(each.invariant, "no such column" in each.text) for each in result.violations]
    screen = chaos.verdict_screen([result], [], "", [])
    assert sum(line.startswith("crashed:") for line in screen) == passes
    assert (found, result.warnings) == ([] if passes else [("start", True)], [])


def test_a_failed_start_quotes_the_log_of_the_container_that_waits():
    async def wait(container):
        for attempt in range(99):
            container.log(f"waiting for postgres:5432, attempt {attempt}")
            await anyio.sleep(5)

    manifests = app("web", pod={"initContainers": [{"name": "wait", "image": "wait"}]})
    plan = plan_of(manifests, faults.PodKill("pod/*"), cluster={"images": {"wait": wait}})
    result = chaos.run_once(plan, 0)
    screen = chaos.verdict_screen([result], [], "", [])
    assert "/wait ends: waiting for postgres:5432, attempt 1" in result.violation.text
    assert sum("waiting for postgres" in line for line in screen) == 1


def test_a_fault_is_not_blamed_for_a_container_that_also_exits_without_it(tmp_path):
    manifests = app("web", annotations={f"{PREFIX}run-s": "40", f"{PREFIX}exit-code": "3"})
    (path := tmp_path / "app.yaml").write_text("\n---\n".join(map(json.dumps, manifests)))
    words = "--nodes 1 --jobs 1 --no-skip-idle --fault pod-kill --sweep-only --recover 60s"
    result = chaos_run(f"-f {path} {words}")
    assert result.exit_code == 1, result.stdout
    assert "deployment/web, whose container also exits without a fault\n" in result.stdout
    assert "in a run without faults too, web-" in result.stdout


def test_a_server_that_exits_without_a_fault_fails_until_that_is_accepted(tmp_path):
    manifests = app("web", annotations={f"{PREFIX}run-s": "100", f"{PREFIX}exit-code": "3"})
    (path := tmp_path / "app.yaml").write_text("\n---\n".join(map(json.dumps, manifests)))
    (schedule := tmp_path / "faults.json").write_text(
        json.dumps(
            {
                "format": 1,
                "faults": [{"at_s": 1, "for_s": 95, "fault": "pause", "targets": ["scheduler/*"]}],
            }
        )
    )
    words = f"-f {path} --nodes 1 --jobs 1 --no-skip-idle --no-shrink --schedule {schedule}"
    words += f" --accepted {tmp_path}/accepted.txt"
    first = chaos_run(f"{words} --update-accepted")
    assert (first.exit_code, "FAILED crash of deployment/web" in first.stdout) == (1, True)
    second = chaos_run(words)
    assert (second.exit_code, "accepted: crash of deployment/" in second.stdout) == (0, True)


@pytest.mark.parametrize(
    ("manifests", "options", "untested"),
    [
        (
            [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}}],
            "--duration 20s",
            "no Service or running pod",
        ),
        (
            app("web", 2),
            "--sweep-only --fault pod-kill --fault disk-slow",
            "--fault disk-slow: no run",
        ),
        (app("web", 2), "--sweep-only --fault pod-kill --probe web:80/cart", "pods are scripted"),
        (
            app("web", 2),
            "--no-sweep --duration 20s --fault pod-kill --runs 3 --time 1ms",
            "remaining seeds",
        ),
    ],
)
def test_what_was_asked_for_and_not_tested_exits_with_2(manifests, options, untested, tmp_path):
    (path := tmp_path / "app.yaml").write_text("\n---\n".join(map(json.dumps, manifests)))
    result = chaos_run(f"-f {path} --jobs 1 --no-skip-idle --no-remedies --json {options}")
    data = json.loads(result.stdout)
    assert (result.exit_code, data["passed"]) == (2, False)
    assert [untested in line for line in data["untested"]] == [True]


def test_pods_that_fit_on_no_node_of_the_test_cluster_are_not_accused(tmp_path):
    manifests = app("web", pod={"nodeSelector": {"pool": "web"}})
    (path := tmp_path / "app.yaml").write_text("\n---\n".join(map(json.dumps, manifests)))
    result = chaos_run(f"-f {path} --jobs 1 --no-skip-idle --recover 20s")
    assert (result.exit_code, "--config" in result.output) == (2, True), result.output


@pytest.mark.parametrize(("status", "failures"), [(500, ["reachable"]), (200, [])])
def test_a_program_on_virtual_time_must_serve_more_than_its_probe(status, failures):
    async def serve(container):
        async def answer(scope, receive, send):
            if scope["type"] == "http":
                code = 200 if scope["path"] == "/ready" else status
                await send({"type": "http.response.start", "status": code})
                await send({"type": "http.response.body", "body": b"ok"})

        await container.serve(answer, 80)

    probe = {"readinessProbe": {"httpGet": {"port": 80, "path": "/ready"}}}
    images = {"images": {"web": serve}}
    plan = plan_of(app("web", container=probe), faults.PodKill("pod/*"), cluster=images)
    assert [each.invariant for each in chaos.run_once(plan, 0).violations] == failures
