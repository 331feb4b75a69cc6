"""A client's requests become a scenario file, whose steps have the same effect in a new cluster."""

import os
import shutil
import subprocess
import sys
from unittest.mock import ANY

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from kube_actors.api.patches import merge_patch
from kube_actors.client import parse_condition
from kube_actors.faults import Traced
from kube_actors.operators import (
    Command,
    Key,
    OperatorTest,
    Program,
    read_deployment,
    record_scenario,
    run_once,
)
from kube_actors.operators.plan.steps import direct_steps, parse_steps
from kube_actors.operators.scenario_recorder.changes import condition_of, patch_of
from kube_actors.operators.scenario_recorder.scenario import _leave_out_unmet_waits, render
from kube_actors.operators.scenario_recorder.transcript import Call, Transcript
from kube_actors.operators.scenario_recorder.translation import Entry, translate
from tests.fork_server import offline_module
from tests.operators.corpus import FOLDER, SETUP
from tests.operators.deployment.test_pod import as_process
from tests.operators.scripts import QUICK, script
from tests.operators.widgets import CHART, OPERATOR, widget
from tests.support.programs import HELM, KUBECTL


def config(name, metadata=(), **fields):
    metadata = {"name": name, "namespace": "default", **dict(metadata)}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, **fields}


class Session:
    def __init__(self):
        self.transcript, self.revision = Transcript(), 0

    def store(self, name, obj):
        self.revision += 1
        versions = self.transcript.versions.setdefault(Key("", "configmaps", "default", name), [])
        versions.append((self.revision, obj))

    def call(self, verb, name="", stored=None, body=None, labels="", at_s=0):
        came = self.revision
        if stored or verb == "delete":
            self.store(name, stored)
        where = {"resource": "configmaps", "namespace": "default", "name": name}
        line = Traced(at_s=at_s, verb=verb, code=200, version=self.revision, **where)
        self.transcript.calls.append(Call(line, came, body, labels))

    def steps(self, *installed):
        return yaml.safe_load(render(translate(self.transcript, installed)))["steps"]


def test_recorded_writes_drop_the_uids_and_revisions_of_the_recorded_cluster():
    session = Session()
    sent = {"metadata": {"generateName": "a-"}, "data": {"x": "1"}, "unknown": 1}
    own = {"uid": "1", "generateName": "a-"}
    session.call("create", "a-7", config("a-7", own, data={"x": "1"}, default=1), sent)
    session.call("create", "b", config("b"))
    session.call("update", "a-7", config("a-7", own, data={"y": "2"}, default=1))
    session.call("patch", "a-7")
    assert session.steps() == [
        {"apply": [config("a-7", data={"x": "1"}), config("b")]},
        {"patch": config("a-7", data={"x": None, "y": "2"})},
    ]


@pytest.mark.parametrize(
    ("seen", "later", "condition"),
    [
        ({"phase": "Done", "tries": 1}, None, "jsonpath={.status.phase}=Done"),
        (
            {"phase": "Up", "conditions": [{"type": "Ready", "status": "True"}]},
            None,
            "condition=Ready",
        ),
        ({"phase": "Pending"}, {"phase": "Done"}, None),
        ({"tries": 1}, None, None),
        ({"failed": False, "archived": True}, None, "jsonpath={.status.archived}=true"),
    ],
)
def test_a_recorded_read_becomes_a_wait_step_if_the_status_that_it_saw_is_final(
    seen, later, condition
):
    session = Session()
    session.call("create", "a", config("a"))
    session.store("a", config("a", status=seen))
    session.call("get", "a")
    session.store("a", config("a", status=later or seen))
    waits = [f"wait configmaps/a {condition} -n default"] if condition else []
    assert session.steps()[1:] == waits


@pytest.mark.parametrize(
    ("read_s", "status", "write_s", "waits"),
    [
        (1, {}, 9, []),
        (1, {}, 90, ["wait 90s"]),
        (89, {"tries": 2}, 90, ["wait 90s"]),
        (89, {"ready": 1}, 90, ["wait configmaps/a jsonpath={.status.ready}=1 -n default"]),
        (30, {"ready": 1}, 90, [ANY, "wait 60s"]),
    ],
)
@pytest.mark.parametrize("is_last", [False, True])
def test_a_long_pause_in_a_recording_becomes_a_timed_wait_unless_it_waited_for_a_condition(
    read_s, status, write_s, waits, is_last
):
    session = Session()
    session.call("create", "a", config("a"), at_s=100)
    session.store("a", config("a", status=status))
    session.call("get", "a", at_s=100 + read_s)
    session.transcript.ended_s = 100 + write_s
    if not is_last:
        session.call("create", "b", config("b"), at_s=100 + write_s)
    assert session.steps()[1:] == waits + ([] if is_last else [{"apply": [config("b")]}])


@pytest.mark.parametrize(
    ("heading", "start"),
    [
        ("format: 1", "2026-01-01T00:"),
        ("format: 2\ndate: 2031-05-06T07:08:00Z", "2031-05-06T07:09:"),
        ("format: 2\ndate: 2031-05-06T09:08:00+02:00", "2031-05-06T07:09:"),
    ],
)
def test_the_operator_and_the_cluster_start_at_the_date_of_the_scenario(
    heading, start, folder, tmp_path
):
    (tmp_path / "s.yaml").write_text(f"{heading}\nsteps: [wait 1s]")
    main = """
    now = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime())
    api(MAPS, {"metadata": {"name": "clock"}, "data": {"now": now}}), time.sleep(999)
    """
    end = run_once(OperatorTest(script(folder, main), steps=tmp_path / "s.yaml", **QUICK), 1).end
    made = end[Key("", "configmaps", "default", "clock")]
    assert made["data"]["now"].startswith(start)
    assert made["metadata"]["creationTimestamp"].startswith(start)


def test_a_wait_for_a_new_label_escapes_the_labels_key():
    before, seen = config("a"), config("a", {"labels": {"example.com/my-type": "b"}})
    holds = parse_condition(condition_of(before, seen, seen)).holds
    assert (holds(before), holds(seen)) == (False, True)


def test_a_recorded_scenario_uses_wildcards_for_generated_names_and_omits_the_final_clean_up():
    session = Session()
    session.store("settings", config("settings"))
    session.call("delete", "settings")
    session.call("create", "a", config("a"))
    session.call("delete", "a")
    session.call("create", "a", config("a"))
    session.store("a-x7", config("a-x7", {"generateName": "a-", "labels": {"of": "a"}}))
    session.store("other", config("other"))
    session.call("list", labels="of=a")
    session.call("deletecollection", labels="of=a")
    session.call("delete", "a")
    assert session.steps(config("settings"))[1:] == [
        "delete configmaps/a -n default",
        {"apply": [config("a")]},
        "wait configmaps/a-* create -n default",
        "delete configmaps/a-* -n default",
    ]


VALUES = st.recursive(
    st.sampled_from(["no", "1.10", "a\n# b\u2028", 7, [1, 2]]),
    lambda inner: st.dictionaries(st.sampled_from("abc"), inner),
    max_leaves=4,
)


@given(VALUES, VALUES)
def test_a_patch_saved_in_a_scenario_file_turns_the_old_object_into_the_new_object(old, new):
    before, after = config("a", spec=old), config("a", spec=new)
    step = {"patch": patch_of(before, after) or {}}
    (saved,) = yaml.safe_load(render([Entry(step, "a comment"), Entry(step)]))["steps"]
    assert merge_patch(before, saved["patch"]) == after


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("format: 4\nsteps: [wait 1s]", "1: this version reads formats up to 3"),
        ("format: 2\nsteps: [delete pod/a --cascade=orphan]", "2: `--cascade` needs `format: 3`"),
        ("steps: [delete pod/a --cascade=later]", "1: expected 'delete KIND/NAME"),
        ("format: 1\ndate: 2030-01-01\nsteps: [wait 1s]", "2: `date` needs `format: 2`"),
        ("format: 2\ndate: today\nsteps: [wait 1s]", "2: date: expected a time"),
        ("date: 0001-01-01\nsteps: [wait 1s]", "1: date: expected a time"),
        ("format: 1\nstep: []", "2: expected `format` or `steps`"),
        ("steps:", "1: steps: expected a list"),
        ("steps:\n- wait 1s\n- aply: {}", "3: expected `apply: OBJECTS`"),
        ("steps:\n- apply: pod.yaml", "2: expected objects"),
        ("steps:\n- patch: {apiVersion: v1, kind: Pod}", "2: a patch needs metadata.name"),
        ("steps:\n- wait pod/a jsonpath=", "2: invalid condition"),
        ("steps: [wait 1s]\n---\nkind: Pod", "3: a scenario file has only one YAML document"),
    ],
)
def test_a_mistake_in_a_scenario_file_is_named_with_its_line(text, problem, tmp_path):
    (tmp_path / "s.yaml").write_text(text)
    with pytest.raises(ValueError, match=rf"s.yaml\D+{problem}"):
        parse_steps([tmp_path / "s.yaml"])


def test_the_direct_path_to_the_final_spec_merges_the_scenarios_patch_steps(tmp_path):
    steps = [{"apply": config("a", data={"x": "1"})}, {"patch": config("a", data={"y": "2"})}]
    (tmp_path / "s.yaml").write_text(render(list(map(Entry, steps))))
    (step,) = direct_steps(parse_steps([tmp_path / "s.yaml"]))
    assert step.applied == [config("a", data={"x": "1", "y": "2"})]


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_replaying_a_recorded_scenario_drops_a_wait_step_that_times_out(folder, tmp_path):
    main = """
    for names in polls():
        if names == {"order"}:
            for _ in range(2):
                api(MAPS, {"metadata": {"generateName": "part-"}})
    """
    owners = {"ownerReferences": [{"apiVersion": "v1", "kind": "ConfigMap", "name": "order"}]}
    entries = [
        Entry({"apply": config("order")}),
        Entry("wait configmaps/part-* create"),
        Entry("wait configmaps/never-* create"),
        Entry("delete configmaps/part-*"),
        Entry({"patch": config("part-*", owners)}),
    ]
    operator = script(folder, main)
    _leave_out_unmet_waits(OperatorTest(operator, **QUICK), entries)
    assert [entry for entry in entries if entry.left_out] == [entries[2]]
    (tmp_path / "s.yaml").write_text(render(entries))
    end = run_once(OperatorTest(operator, steps=tmp_path / "s.yaml", **QUICK), 1).end
    order, part = (
        end[key]["metadata"] for key in sorted(end) if key.name[:5] in ("order", "part-")
    )
    assert part["ownerReferences"][0]["uid"] == order["uid"]


def record(tmp_path, client, *options):
    for name in ("swallowed_conflict.py", "framework.py"):
        shutil.copy(FOLDER / name, tmp_path)
    words = ["test", "--python", "swallowed_conflict.py", "--setup", str(SETUP), *options]
    command = [*offline_module("kube_actors"), *words, "--record", "--"]
    return subprocess.run(
        [*command, "sh", "-ec", client], cwd=tmp_path, capture_output=True, text=True, check=False
    )


@pytest.mark.system("kubectl")
def test_a_recorded_kubectl_script_reveals_a_bug(tmp_path):
    client = """
    kubectl create configmap unreal --dry-run=server
    kubectl patch database main --type json -p '[{"op": "add", "path": "/spec/size", "value": 3}]'
    until kubectl get configmap main-settings -o yaml | grep 'size: "3"'; do sleep 1; done
    """
    options = "--fault conflict --settle 5 --schedules 1 --jobs 1 --findings 1 --no-cache"
    done = record(tmp_path, client, *options.split())
    assert done.returncode == 1, done.stderr
    saved = yaml.safe_load((tmp_path / "kube-actors-scenario.yaml").read_text())
    patch, wait = saved["steps"]
    modified_s = (tmp_path / "kube-actors-scenario.yaml").stat().st_mtime
    assert 0 <= modified_s - saved["date"].timestamp() < 600
    assert patch["patch"]["spec"] == {"size": 3}
    assert wait.startswith("wait configmaps/main-settings ")
    assert "\nfound " in done.stderr
    assert "--step kube-actors-scenario.yaml" in done.stdout
    assert "--record" not in done.stdout


@pytest.mark.system("kubectl")
def test_a_recording_whose_client_fails_exits_with_2_and_overwrites_no_scenario_file(tmp_path):
    (tmp_path / "kube-actors-scenario.yaml").write_text("edited")
    done = record(tmp_path, "kubectl create secret generic a --from-literal a=b; exit 7")
    assert done.returncode == 2
    assert "exited with 7" in done.stderr
    assert "holds the values of Secrets" in done.stderr
    assert (tmp_path / "kube-actors-scenario.yaml").read_text() == "edited"
    assert parse_steps([tmp_path / "kube-actors-scenario-2.yaml"])[0].text == "apply secret/a"


@pytest.mark.system
def test_an_operator_run_in_real_time_resolves_the_api_servers_name_and_sees_its_files(folder):
    main = """
    SERVER = "https://kubernetes.default.svc"
    api(MAPS, {"metadata": {"name": open("/settings/name").read()}})
    time.sleep(1000)
    """
    operator = script(folder, main, files={"/settings/name": "reached"}).in_real_time()
    run = run_once(OperatorTest(operator, **QUICK), 1)
    assert "reached" in {key.name for key in run.end}, run.log


@pytest.mark.system
def test_a_note_says_that_an_operator_run_as_a_command_ignores_the_scenarios_start_date(
    folder, tmp_path
):
    (tmp_path / "s.yaml").write_text("date: 2020-01-01\nsteps: [wait 1s]")
    script(folder, "any(polls())")
    command = Command([sys.executable, folder / "main.py"])
    command.linger_s = 0
    run = run_once(OperatorTest(command, steps=tmp_path / "s.yaml", settle_s=2), 1)
    assert any("this machine's date" in remark.text for remark in run.remarks)


RAW_CLIENTS = """
import asyncio, http.client

def fetch(connection):
    try:
        connection.request("GET", "/")
        return connection.getresponse().read().decode()
    except OSError:
        return "unreachable"

async def fetch_async():
    reader, writer = await asyncio.open_connection("idp.test", 80)
    writer.write(b"GET / HTTP/1.1\\r\\nHost: idp.test\\r\\nConnection: close\\r\\n\\r\\n")
    return (await reader.read()).split()[-1].decode()

hosts = ("idp.test", "localhost:8200", "other.test", "192.0.2.1")
print(*(fetch(http.client.HTTPConnection(host)) for host in hosts))
print(fetch(http.client.HTTPSConnection("idp.test", context=TLS)), asyncio.run(fetch_async()))
api(MAPS), time.sleep(999)
"""


@pytest.mark.parametrize("real_time", [False, pytest.param(True, marks=pytest.mark.system)])
def test_clients_that_ignore_the_http_proxy_still_reach_the_mock_servers(folder, real_time):
    rules = [{"url": "idp.test", "body": "idp"}, {"url": "localhost:8200", "body": "vault"}]
    operator = script(folder, RAW_CLIENTS)
    if real_time:
        as_process()  # Skips the test on a machine without namespaces.
        operator = operator.in_real_time()
    log = run_once(OperatorTest(operator, stand_ins={"http": rules}, **QUICK), 0).log
    assert log == "idp vault unreachable unreachable\nidp idp\n"


RENDERED = "helm template widgets chart -n ops --include-crds --no-hooks | kubectl -n ops"


@pytest.mark.system("kubectl", "helm")
@pytest.mark.parametrize(
    "installation",
    [
        "helm install widgets chart -n ops --create-namespace --no-hooks --wait",
        "for _ in 1 2; do helm upgrade --install widgets chart -n ops --no-hooks; done",
        f"kubectl create ns ops; {RENDERED} create -f -; kubectl create ns ops && exit 1",
        f"{RENDERED} apply -f -",
        f"{RENDERED} apply --server-side -f -",
    ],
    ids=["helm install", "helm upgrade", "create", "apply", "server-side apply"],
)
def test_commands_that_install_the_operator_are_left_out_of_a_recorded_scenario(
    installation, tmp_path, monkeypatch
):
    as_process()
    for program in (HELM, KUBECTL):
        monkeypatch.setenv("PATH", os.path.dirname(program), prepend=os.pathsep)
    chart = shutil.copytree(CHART, tmp_path / "chart")
    # A client would have to install cert-manager first.
    template = chart / "templates" / "operator.yaml"
    documents = template.read_text().split("\n---\n")
    template.write_text(
        "\n---\n".join(each for each in documents if "kind: Certificate" not in each)
    )
    test = OperatorTest(Program(OPERATOR), deployment=read_deployment(chart, namespace="ops"))
    (tmp_path / "one.yaml").write_text(yaml.safe_dump(widget(size=3)))
    client = f"cd {tmp_path}; {installation}; kubectl -n ops create -f one.yaml"
    recording = record_scenario(test, ["sh", "-ec", client], tmp_path / "s.yaml")
    assert recording.exit_code == 0
    steps = [step.text for step in parse_steps([tmp_path / "s.yaml"]) if not step.wait_s]
    assert steps == ["apply widget/one"]


@pytest.mark.system("kubectl")
def test_recording_with_save_stand_ins_answers_unknown_http_calls_and_saves_rules_for_them(
    folder, tmp_path
):
    main = """
    any(polls()), urllib.request.urlopen("http://idp.test/users")
    api(MAPS, {"metadata": {"name": "answered"}}), time.sleep(999)
    """
    script(folder, main)
    client = (
        "kubectl create configmap a; kubectl wait --for=create configmap/answered --timeout=20s"
    )
    words = ["test", "--python", str(folder / "main.py"), "--settle=5", "--save-stand-ins=new.yaml"]
    command = [*offline_module("kube_actors"), *words, "--record", client]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert "idp.test/users" in (tmp_path / "new.yaml").read_text()


def test_recording_the_creation_of_a_preinstalled_object_adds_a_delete_step_before_it():
    session, sample = Session(), config("a", data={"x": "1"})
    session.store("a", sample)
    session.call("patch", "a", sample)
    assert session.steps(sample) == ["delete configmaps/a -n default", {"apply": [sample]}]


@pytest.mark.parametrize(
    ("policy", "version"), [("Background", 2), ("Foreground", 3), ("Orphan", 3)]
)
def test_a_recorded_deletion_keeps_its_propagation_policy(policy, version, tmp_path):
    session = Session()
    session.store("a", config("a"))
    session.call("delete", "a", body={"propagationPolicy": policy})
    (path := tmp_path / "steps.yaml").write_text(render(translate(session.transcript)))
    (step,) = parse_steps([path])
    assert (step.deleted, step.propagation) == (("configmaps", "a", "default"), policy)
    assert yaml.safe_load(path.read_text())["format"] == version


@pytest.mark.parametrize(("cascade", "direct"), [("foreground", []), ("orphan", None)])
def test_steps_that_orphan_dependents_have_no_direct_path(cascade, direct):
    steps = parse_steps([config("a"), f"delete configmap/a --cascade {cascade} -n default"])
    assert direct_steps(steps) == direct
