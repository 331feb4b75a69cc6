"""The fault ``upgrade``: with manifests on virtual time, and with Helm and real pods."""

import json
import os
import subprocess
from pathlib import Path

import pytest

from kube_actors.chaos.plan import Page, Plan, Visit, for_both_versions
from kube_actors.chaos.record import read_record
from tests.chaos.test_charts import hook
from tests.chaos.test_verdict import PROBE, SLEEP, SLOW, app, chaos_run
from tests.fork_server import offline_module
from tests.support.programs import HELM


def web(version, replicas=2, **spec):
    container = {"image": f"web:{version}", **PROBE, **SLEEP}
    return app("web", replicas, container=container, annotations=SLOW, **spec)


@pytest.fixture
def upgrade(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(old, new, options="--fault upgrade --no-remedies"):
        for name, objects in (("old.yaml", old), ("new.yaml", new)):
            Path(name).write_text("\n---\n".join(map(json.dumps, objects)))
        return chaos_run(f"-f new.yaml --upgrade-from old.yaml --recover 60s --jobs 1 {options}")

    return run


def test_a_rolling_upgrade_is_tried_with_a_rollback_and_with_a_crash(upgrade):
    done = upgrade(web(1), web(2), "--fault upgrade --max-errors 0 --report out")
    assert done.exit_code == 0, done.output
    assert "upgrade: recovered\n  rollback: recovered\n" in done.output
    assert "upgrade with a crash of web-*: recovered" in done.output
    assert "container crashed" not in done.output
    plain, crashed = (read_record(Path(f"out/run-{number}.json.gz")) for number in (1, 2))

    def images(record):
        return {pod["spec"]["containers"][0]["image"] for pod in record.objects["pods"]}

    assert (images(plain), images(plain.rollback)) == ({"web:2"}, {"web:1"})
    assert [ended.code for ended in crashed.exits if not ended.was_deleted] == [137]


def test_limits_apply_during_the_upgrade_and_its_replay_fails_too(upgrade):
    new = web(2, strategy={"type": "Recreate"})
    done = upgrade(web(1), new, "--fault upgrade --max-outage 2s")
    assert done.exit_code == 1, done.output
    assert "FAILED max-outage of web under upgrade\n" in done.output
    assert "Recreate" in done.output.partition("verdict:")[2]
    assert "rollback: recovered" in done.output  # Its outage is the same as the upgrade's.
    schedule = {"format": 1, "faults": [{"at_s": 1, "fault": "upgrade"}]}
    Path("faults.json").write_text(json.dumps(schedule))
    assert upgrade(new, new, "--schedule faults.json --max-outage 2s").exit_code == 0
    assert upgrade(web(1), new, "--schedule faults.json --max-outage 2s").exit_code == 1


def test_a_change_of_an_immutable_field_fails_the_upgrade_whatever_faults_are_chosen(upgrade):
    new = web(2)
    labels = {"app": "web", "tier": "front"}
    new[0]["spec"]["selector"]["matchLabels"] = labels
    new[0]["spec"]["template"]["metadata"]["labels"] = labels
    done = upgrade(web(1), new, "--fault pod-kill --no-sweep --duration 5s --no-remedies")
    assert done.exit_code == 1, done.output
    assert "FAILED upgrade" in done.output
    assert "new.yaml, line 1" in done.output
    assert "field is immutable" in done.output


def test_a_failed_rollback_is_a_finding(upgrade):
    settings = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"}}
    old, new = {**settings, "data": {"a": "1"}}, {**settings, "data": {}, "immutable": True}
    done = upgrade([*web(1), old], [*web(1), new])
    assert done.exit_code == 1, done.output
    assert "FAILED rollback" in done.output.partition("verdict:")[2]
    assert "immutable" in done.output.partition("verdict:")[2]


def test_an_old_version_that_does_not_start_is_named_and_replayed(upgrade):
    done = upgrade(web(1, pod={"serviceAccountName": "absent"}), web(2))
    assert (done.exit_code, "upgrade: FAILED" in done.output) == (1, True), done.output
    assert "the version of --upgrade-from did not start" in done.output
    assert '"fault": "upgrade"' in done.output.partition("replay:")[2]


def test_a_job_that_fails_at_the_start_also_fails_the_upgrade(upgrade):
    job = hook("migrate", "")
    job["metadata"] = {"name": "migrate"}
    fails = {f"simulate.kube-actors.dev/{name}": "1" for name in ("run-s", "exit-code")}
    job["spec"]["template"]["metadata"] = {"annotations": fails}
    options = "--fault upgrade --no-remedies --accepted accepted.txt --update-accepted"
    assert "FAILED start of job/migrate" in upgrade(web(1), [*web(2), job], options).output
    done = upgrade(web(1), [*web(2), job], options)
    assert (done.exit_code, "FAILED upgrade of job/migrate" in done.output) == (1, True), (
        done.output
    )
    assert "rollback: recovered" in done.output


@pytest.mark.parametrize("renamed", [[1], [0, 1]])
def test_a_renamed_service_fails_its_clients(upgrade, renamed):
    new = web(2)
    for index in renamed:
        new[index]["metadata"] = {"name": "shop"}
    done = upgrade(web(1), new)
    assert (done.exit_code, "puts another Service" in done.output) == (1, True), done.output


def test_a_service_that_drops_its_port_fails_its_clients(upgrade):
    new = web(1)
    new[1]["spec"]["ports"] = [{"port": 8080, "targetPort": 80}]
    done = upgrade(web(1), new)
    assert (done.exit_code, "to port 80 fail after the upgrade" in done.output) == (1, True)


@pytest.mark.parametrize(("version", "code"), [(2, 2), (1, 0)])
def test_an_upgrade_whose_strategy_keeps_the_old_pods_is_not_tested(upgrade, version, code):
    old, new = (
        web(n, kind="StatefulSet", updateStrategy={"type": "OnDelete"}) for n in (1, version)
    )
    done = upgrade(old, new)
    assert (done.exit_code, "replaced no pod" in done.output) == (code, bool(code)), done.output


def test_an_accepted_refusal_does_not_hide_another(upgrade):
    def settings(name, value):
        header = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}}
        return header | {"data": {"a": value}, "immutable": True}

    old = [*web(1), settings("first", "x"), settings("second", "x")]
    options = "--fault upgrade --no-remedies --accepted accepted.txt"
    upgrade(old, [*old[:2], settings("first", "y"), old[3]], f"{options} --update-accepted")
    again = upgrade(old, [*old[:2], settings("first", "y"), old[3]], options)
    assert (again.exit_code, "upgrade: failed as accepted" in again.output) == (0, True)
    assert upgrade(old, [*old[:3], settings("second", "y")], options).exit_code == 1


def test_a_renamed_port_is_no_outage(upgrade):
    new = web(1)
    new[1]["spec"]["ports"][0]["name"] = "http"
    done = upgrade(web(1), new, "--fault upgrade --max-errors 0")
    assert (done.exit_code, "rollback: recovered" in done.output) == (0, True), done.output


def test_the_load_leaves_out_the_probes_that_the_new_version_lacks():
    probe = {"readinessProbe": {"httpGet": {"port": 80, "path": "ready"}}}
    visit = Visit(tuple(map(Page, ("/", "/health", "/ready"))))
    lasting = for_both_versions(visit, Plan(app("web", container=probe)), None)
    assert [page.path for page in lasting.pages] == ["/", "/ready"]


@pytest.mark.parametrize(("fresh", "is_lost"), [(401, False), (200, True)])
def test_a_page_may_answer_as_in_a_new_installation_of_the_new_version(fresh, is_lost):
    old, new = (Visit((Page("/", (), frozenset({s}), usual_path="/"),)) for s in (200, fresh))
    (page,) = for_both_versions(old, Plan([]), new).pages
    assert page.is_lost(401, "/") == is_lost


def test_a_service_that_loses_its_old_pods_before_the_new_ones_are_ready_fails(upgrade):
    new = web(2)
    new[0]["spec"]["template"]["metadata"]["labels"] = {"app": "web", "version": "2"}
    new[1]["spec"]["selector"] = {"version": "2"}
    other = [app("other", container={"image": f"other:{n}", **SLEEP}) for n in (1, 2)]
    done = upgrade([*web(1), *other[0]], [*new, *other[1]])
    assert (done.exit_code, "FAILED upgrade of web" in done.output) == (1, True), done.output


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ("--fault upgrade", "needs --upgrade-from, or a Helm chart"),
        ("--suite ' '", "--suite needs a test command"),
        ("--suite true --no-skip-idle", "--suite needs real pods"),
    ],
)
def test_an_upgrade_or_a_suite_that_cannot_run_is_an_error(tmp_path, options, problem):
    (path := tmp_path / "web.yaml").write_text("\n---\n".join(map(json.dumps, web(1))))
    done = chaos_run(f"-f {path} {options}")
    assert (done.exit_code, problem in " ".join(done.output.split())) == (2, True), done.output


# -- Helm and real pods

SERVER = """
import http.server as h, os, signal, time, psycopg
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
database = psycopg.connect(host="db", user="postgres", autocommit=True, prepare_threshold=None)
database.execute("create table if not exists items (COLUMN text)")
class Page(h.BaseHTTPRequestHandler):
    def do_GET(self):
        try:
            database.execute("select COLUMN from items")
            self.send_response(200)
        except psycopg.Error:
            self.send_response(500)
        self.end_headers()
time.sleep(3)
h.HTTPServer(("", 80), Page).serve_forever(3600)
"""
PASSWORD = {"secretKeyRef": {"name": "login", "key": "password"}}


def write_chart(directory, templates, version=1):
    (directory / "templates").mkdir(parents=True)
    (directory / "Chart.yaml").write_text(f"{{apiVersion: v2, name: shop, version: {version}.0.0}}")
    for number, each in enumerate(templates):
        text = each if isinstance(each, str) else json.dumps(each)
        (directory / f"templates/{number}.yaml").write_text(text)


def run_command(directory, *options):
    env = os.environ | {"PATH": f"{Path(HELM).parent}{os.pathsep}{os.environ['PATH']}"}
    words = "chaos run --skip-idle --masters 1 --nodes 1 --jobs 1 --repeats 0 --no-remedies"
    command = [*offline_module("kube_actors"), *words.split(), "--recover", "60s", *options]
    done = subprocess.run(
        command, cwd=directory, env=env, check=False, capture_output=True, text=True
    )
    return done.returncode, done.stdout + done.stderr


def shop(column, password="secret"):
    """Return a web server that reads a column from PostgreSQL."""
    variables = [{"name": n, "valueFrom": PASSWORD} for n in ("POSTGRES_PASSWORD", "PGPASSWORD")]
    server = {"image": "python", "command": ["python", "-c", SERVER.replace("COLUMN", column)]}
    server |= {"env": variables, "lifecycle": {"preStop": {"sleep": {"seconds": 3}}}, **PROBE}
    mounts = [{"name": "data", "mountPath": "/var/lib/postgresql/data"}]
    data = {"name": "PGDATA", "value": "/var/lib/postgresql/data/db"}
    postgres = {"image": "postgres:15", "env": [*variables, data], "volumeMounts": mounts}
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    claims = [{"metadata": {"name": "data"}, "spec": claim}]
    database = app("db", kind="StatefulSet", container=postgres, volumeClaimTemplates=claims)
    database[1]["spec"]["ports"] = [{"port": 5432}]
    site = app("web", container=server)
    site[1]["spec"]["type"] = "LoadBalancer"
    login = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "login"}}
    return [login | {"stringData": {"password": password}}, *database, *site]


@pytest.mark.system("helm")
@pytest.mark.parametrize(
    ("change", "code", "text"),
    [
        ("rename name to title", 1, "the upgrade broke the old version before its pods"),
        ("add if not exists title text", 0, "upgrade with a crash of migrate-*: recovered"),
    ],
)
def test_a_migration_must_suit_the_old_pods(tmp_path, change, code, text):
    script = f"PGPASSWORD=secret psql -h db -U postgres -c 'alter table items {change}'; sleep 6"
    migration = hook("migrate", script, "pre-upgrade", image="postgres:15")
    write_chart(tmp_path / "old", [*shop("name"), *app("legacy")])
    write_chart(tmp_path / "new", [*shop("title"), migration], 2)
    found, output = run_command(tmp_path, "-f", "new", "--upgrade-from", "old", "--fault=upgrade")
    assert (found, text in output) == (code, True), output
    assert ("rollback: recovered" in output) == (code == 0), output
    assert "affected nothing" not in output


@pytest.mark.system("helm")
def test_the_default_sweep_finds_a_password_that_each_upgrade_generates_again(tmp_path):
    write_chart(tmp_path / "chart", shop("name", "{{ randAlphaNum 9 }}"))
    code, output = run_command(tmp_path, "-f", "chart", "--time", "1s")
    assert (code, "upgrade: FAILED" in output) == (1, True), output
    assert "generates password of secret/default/login again" in output


@pytest.mark.system("helm")
@pytest.mark.parametrize(
    ("template", "code", "text"),
    [
        (hook("again", "echo exists; exit 1", "post-upgrade"), 1, "its log ends: exists"),
        ("{{ if .Release.IsUpgrade }}{{ fail `give the password` }}{{ end }}", 0, "not tested"),
    ],
)
def test_a_charts_upgrade_to_itself_may_be_refused_but_not_fail(tmp_path, template, code, text):
    sleeper = app("worker", container={"image": "busybox", "command": ["sleep", "9999"]})[0]
    write_chart(tmp_path / "chart", [sleeper, template])
    found, output = run_command(tmp_path, "-f", "chart", "--fault", "operation", "--time", "1s")
    assert (found, text in output) == (code, True), output


@pytest.mark.system("helm")
@pytest.mark.parametrize("waits", [True, False])
def test_pods_that_need_a_post_install_hook_would_deadlock_under_wait(tmp_path, waits):
    volumes = [{"name": "host", "hostPath": {"path": "/no/such", "type": "DirectoryOrCreate"}}]
    server = {"image": "busybox", "command": ["sleep", "9999"]}
    server["volumeMounts"] = [{"name": "host", "mountPath": "/host"}]
    server["readinessProbe"] = {"exec": {"command": ["ls", "/host/done" if waits else "/host"]}}
    worker = app("worker", container=server, pod={"volumes": volumes})[0]
    migration = hook("migrate", "touch /host/done", "post-install", volumes=volumes)
    write_chart(tmp_path / "chart", [worker, migration])
    code, output = run_command(tmp_path, "-f", "chart", "--fault", "upgrade")
    assert (code, "`helm install --wait` deadlocks" in output) == (waits, waits), output


@pytest.mark.system("helm")
def test_an_upgrade_that_only_lacks_a_node_is_not_tested(tmp_path):
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {}}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    for version, name in enumerate(("old", "new"), 1):
        objects = app("web", container={"image": f"web:{version}"}, pod={"affinity": apart})
        write_chart(tmp_path / name, objects, version)
    code, output = run_command(tmp_path, "-f", "new", "--upgrade-from", "old", "--fault=upgrade")
    assert (code, "raise --nodes" in output) == (2, True), output


@pytest.mark.system("helm")
def test_a_second_version_of_a_chart_upgrades_the_first(tmp_path):
    write_chart(tmp_path / "old", app("web"))
    write_chart(tmp_path / "new", [*app("web"), hook("migrate", "false", "pre-upgrade")], 2)
    code, output = run_command(tmp_path, "-f", "old", "-f", "new", "--fault", "pod-kill")
    assert (code, "pre-upgrade hooks failed" in output) == (1, True), output
    assert "give the earlier chart as --upgrade-from" in output
