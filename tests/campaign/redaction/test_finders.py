"""No bug finder prints or writes the value of a Secret, and its commands stay usable."""

import json
import os
import re
import subprocess
import sys
import zlib
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from kube_actors.chaos.record import read_record
from kube_actors.cli import main
from tests.operators.corpus import FOLDER, SETUP
from tests.support.leaks import leaks
from tests.support.namespaces import offline
from tests.support.programs import HELM, KUBECTL

VALUE, EARLIER = "Zq7xWv93Kp2mJh58Rt", "Bn4cLs61Yd0fGe27Ua"


def secret(value: str) -> dict[str, Any]:
    head = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "web"}}
    return head | {"stringData": {"TOKEN": value}}


def application(value: str, **container: Any) -> str:
    labels = {"app": "web"}
    main = {"name": "main", "image": "web", "env": [{"name": "COPY", "value": value}], **container}
    pod = {"terminationGracePeriodSeconds": 1, "containers": [main]}
    template = {"metadata": {"labels": labels}, "spec": pod}
    spec = {"selector": {"matchLabels": labels}, "template": template}
    web = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": spec}
    return f"{json.dumps(secret(value))}\n---\n{json.dumps(web)}\n"


@pytest.fixture(autouse=True)
def _in_empty_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def shell(line: str, **variables: str) -> tuple[int, str]:
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    own = {"PATH": path, "XDG_CACHE_HOME": os.path.abspath("out/cache")}
    done = subprocess.run(
        [*offline(), "sh", "-c", line],
        env=os.environ | own | variables,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    return done.returncode, done.stdout


def replay_in(output: str) -> str:
    return re.findall(r"replay: (kube-actors .*)", output)[0]


def test_chaos_run_redacts_a_copy_in_an_object_and_its_record_still_opens() -> None:
    Path("app.yaml").write_text(application(VALUE))
    Path("faults.yaml").write_text("{format: 1, faults: []}")
    env = [{"name": "COPY", "value": "another"}]
    check = {"kind": "Pod", "spec": {"containers": [{"env": env}]}}
    Path("always.yaml").write_text(json.dumps(check))
    words = "chaos run -f app.yaml --masters 1 --nodes 1 --schedule faults.yaml --duration 1s"
    done = CliRunner().invoke(main, f"{words} --always always.yaml --report out --json")
    assert done.exit_code == 1, done.output
    assert leaks(VALUE, Path("out"), done.output) == []
    (pod,) = read_record(Path("out/run-0.json.gz")).objects["pods"]
    assert pod["spec"]["containers"][0]["env"][0]["value"] == "‹TOKEN of secrets default/web›"


def test_secrets_that_are_ordinary_words_do_not_change_the_verdict_of_a_chaos_run() -> None:
    def verdict(words: str) -> tuple[int, list[tuple[str, str, float]]]:
        other = {"metadata": {"name": "other"}, "stringData": {}}
        other["stringData"] = {f"k{number}": word for number, word in enumerate(words.split())}
        Path("app.yaml").write_text(f"{application(VALUE)}---\n{json.dumps(secret('') | other)}")
        options = "--masters 1 --nodes 1 --schedule faults.yaml --max-outage 1s --no-shrink --json"
        done = CliRunner().invoke(main, f"chaos run -f app.yaml --no-remedies {options}")
        findings = json.loads(done.stdout)["findings"]
        return done.exit_code, [
            (each["property"], each["object"], each["time_s"]) for each in findings
        ]

    fault = "{at_s: 1, for_s: 5, fault: kill, targets: [node/node-1]}"
    Path("faults.yaml").write_text(f"{{format: 1, faults: [{fault}]}}")
    words = "1 true web default deployment hostname replicas recovery Available Scheduled container"
    assert verdict(words) == verdict("1") != (0, [])


@pytest.mark.system("helm")
@pytest.mark.timeout(300)
def test_chaos_run_redacts_set_options_and_the_logged_secrets_that_helm_generates(monkeypatch):
    monkeypatch.setenv("PATH", str(Path(HELM).parent), prepend=os.pathsep)
    Path("chart/templates").mkdir(parents=True)
    Path("chart/Chart.yaml").write_text("{apiVersion: v2, name: shop, version: 1.0.0}")
    script = 'echo "with $TOKEN"; printf "%09990d%s\\n" 0 "$COPY"; sleep 100000'
    container = {"image": "busybox", "envFrom": [{"secretRef": {"name": "made"}}]}
    made = secret(EARLIER + "{{ randAlphaNum 8 }}") | {"metadata": {"name": "made"}}
    objects = application("{{ .Values.token }}", command=["sh", "-c", script], **container)
    Path("chart/templates/all.yaml").write_text(f"{objects}---\n{json.dumps(made)}")
    code, output = shell(
        f"kube-actors chaos run -f chart --set token={VALUE} --masters 1 --skip-idle --jobs 2 "
        "--sweep-only --no-remedies --fault kill --max-outage 5s --repeats 0 --report out"
    )
    assert code == 1, output
    assert "with ‹TOKEN of secrets default/made›" in Path("out/run-0.log").read_text()
    assert leaks(VALUE, Path("out"), output) == leaks(EARLIER, Path("out"), output) == []
    code, again = shell(replay_in(output), SECRET_WEB_TOKEN=VALUE)
    assert (code, "max-outage: violated" in again) == (1, True), again


COPYING_OPERATOR = f"""
import asyncio, os, sys
sys.path.insert(0, {str(FOLDER)!r})
from framework import operate, part, unless

async def reconcile(client, database):
    token = os.environ["TOKEN"]
    login = part(database, "login", "Secret", stringData={{"TOKEN": token}})
    if await unless(409, client.create(login)):
        await client.create(part(database, "copy", data={{"url": "x" * 185 + token}}))

asyncio.run(operate(reconcile))
"""


@pytest.mark.system
@pytest.mark.timeout(300)
def test_an_operator_test_redacts_its_env_option_and_copies_and_keeps_the_findings_id() -> None:
    Path("copying.py").write_text(COPYING_OPERATOR)
    code, output = shell(
        f"kube-actors test --python copying.py --setup {SETUP} --env TOKEN={VALUE} --jobs 2 "
        "--inject crash-after,step=1,verb=create,resource=secrets --settle 5 --report out --json"
    )
    assert (code, "final-state" in output) == (1, True), output
    assert leaks(VALUE, Path("out"), output) == []
    entries = filter(Path.is_file, Path("out/cache").glob("**/inputs-*/*"))
    assert not any(VALUE.encode() in zlib.decompress(path.read_bytes()) for path in entries)
    _, again = shell(replay_in(output), SECRET_MAIN_LOGIN_TOKEN=VALUE)
    assert re.findall(r" id: (\S+)", again)[:1] == re.findall(r" id: (\S+)", output)[:1] != []
    code, tested = shell("python -m pytest out/regression_tests.py", SECRET_MAIN_LOGIN_TOKEN=VALUE)
    assert (code, "OperatorBroken" in tested, VALUE in tested) == (1, True, False), tested


@pytest.mark.system("kubectl")
def test_a_suite_test_redacts_secrets_that_were_changed_and_deleted(monkeypatch):
    monkeypatch.setenv("PATH", str(Path(KUBECTL).parent), prepend=os.pathsep)
    Path("e2e.sh").write_text(f"""
        kubectl create secret generic web --from-literal TOKEN={EARLIER}
        kubectl patch secret web --type json -p "[{{'op': 'replace', 'path': '/data/TOKEN',
            'value': '$(printf %s "$TOKEN" | base64)'}}]"
        kubectl get secret web -o yaml
        kubectl delete secret web
        echo "neither {EARLIER} nor $TOKEN"; exit 1
    """)
    _, output = shell(
        f"kube-actors test --suite 'sh e2e.sh' --env TOKEN={VALUE} --report out --json"
    )
    assert "neither ‹TOKEN of secrets default/web› nor ‹TOKEN" in output
    assert leaks(VALUE, Path("out"), output) == leaks(EARLIER, Path("out"), output) == []
