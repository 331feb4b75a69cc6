"""Scripted HTTP and exec responses, their skeleton, faults at them, and pods that run programs."""

import sys
from pathlib import Path
from typing import Any

import pytest

from kube_actors.operators import Command, OperatorTest, draft_stand_ins, run_once, search
from kube_actors.operators.stand_ins.script import HttpRule, read_script
from kube_actors.serialization import parse_document
from tests.operators.deployment.test_pod import as_process
from tests.operators.scripts import ORDER, QUICK, script

CALL = """
def call(url, data=None):
    try:
        return urllib.request.urlopen(url, data).read().decode()
    except OSError as error:
        return getattr(error, "code", "unreachable")
"""
USERS = {
    "http": [
        {"url": "https://idp.test/users", "method": "POST", "status": 201, "set": {"user": True}},
        {"url": "https://idp.test/users/*", "when": {"user": True}, "body": {"id": 7}},
        {"url": "https://idp.test/users/*", "status": 404},
    ]
}
DATABASE = """
apiVersion: v1
kind: Pod
metadata: {name: db-0, labels: {app: db}}
spec: {containers: [{name: db, image: db}]}
---
{apiVersion: v1, kind: Service, metadata: {name: db},
 spec: {selector: {app: db}, ports: [{port: 80}]}}
"""
EXEC = """
import socket
def execute(*words):
    with socket.create_connection((os.environ["KUBERNETES_SERVICE_HOST"], 443)) as peer:
        query = "stdout=true&stderr=true" + "".join("&command=" + word for word in words)
        peer.sendall((
            f"GET /api/v1/namespaces/default/pods/db-0/exec?{query} HTTP/1.1\\r\\nHost: api\\r\\n"
            f"Authorization: {HEADERS['Authorization']}\\r\\nUpgrade: websocket\\r\\n"
            "Connection: Upgrade\\r\\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\\r\\n"
            "Sec-WebSocket-Version: 13\\r\\nSec-WebSocket-Protocol: v4.channel.k8s.io\\r\\n\\r\\n"
        ).encode())
        time.sleep(0.1)
        return peer.recv(9999)
"""


@pytest.mark.parametrize(
    ("url", "authority", "target", "accepted"),
    [
        ("https://a.test", "A.test:8443", "/any?x=1", True),
        ("https://a.test:443/v1", "a.test", "/v1?x=1", True),
        ("a.test:8080/v1", "a.test", "/v1?", False),
        ("a.test/v1", "a.test", "/v1/more?", False),
        ("*.test/v1/*/roles", "db.a.test", "/v1/ann/roles?", True),
        ("a.test/v1/*/v1", "a.test", "/v1/v1?", False),
        ("a.test/v1?name=a*", "a.test", "/v1?name=bob", False),
    ],
)
def test_a_url_pattern_matches_host_port_path_and_query(
    url: str, authority: str, target: str, accepted: bool
) -> None:
    assert HttpRule(url).accepts("GET", authority, target, "") is accepted


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("{url: /users}", "expected a URL"),
        ("{url: a.test, status: 20}", "from 200 to 599"),
        ("{url: a.test, code: 200}", 'unknown field "code"'),
        ("{url: a.test, when: {typo: 1}}", "the name of a variable that a rule assigns with `set`"),
        ('{url: a.test, headers: {a: "b\\nc"}}', "one line"),
    ],
)
def test_a_malformed_rule_is_rejected_with_its_line(
    tmp_path: Path, line: str, message: str
) -> None:
    path = tmp_path / "s.yaml"
    path.write_text(f"http:\n- {{url: b.test}}\n- {line}\n")
    with pytest.raises(ValueError, match=rf"s\.yaml\D+3\b.*{message}"):
        read_script(path)


async def database(scope: Any, receive: Any, send: Any) -> None:
    if scope["type"] == "http":
        await send({"type": "http.response.start", "status": 200})
        await send({"type": "http.response.body", "body": b"primary"})


@pytest.mark.parametrize("real_time", [False, pytest.param(True, marks=pytest.mark.system)])
def test_an_operator_can_reach_only_scripted_stand_in_servers_and_the_pods_it_manages(
    folder: Path, real_time: bool
) -> None:
    text = """
while call("http://db/role") != "primary":
    time.sleep(0.2)
users = "https://idp.test/users"
print(call(users + "/7"), call(users, b"{}"), call(users + "/7"), call("http://idp.test/"))
print(call("https://other.test/"), call("https://db:81/"))
api(MAPS), time.sleep(999)
"""
    operator = script(folder, CALL + text)
    if real_time:
        as_process()  # Skips the test on a machine without namespaces.
        operator = Command([sys.executable, folder / "main.py"])
    test = OperatorTest(operator, setup=DATABASE, stand_ins=USERS, images={"db": database}, **QUICK)
    assert run_once(test, 0).log == '404  {"id": 7} 501\nunreachable unreachable\n'


def test_a_mocked_pod_exec_returns_the_configured_stdout_stderr_and_exit_code(folder: Path) -> None:
    text = "time.sleep(3), print(execute('psql', 'role')), time.sleep(999)"
    rules = [
        {"command": "psql *", "pod": "db-1", "stdout": "replica"},
        {"command": "psql *", "container": "db", "stdout": "one", "stderr": "two", "exitCode": 3},
    ]
    program = script(folder, EXEC + text)
    log = run_once(OperatorTest(program, setup=DATABASE, stand_ins={"exec": rules}, **QUICK), 0).log
    assert [part for part in (r"\x01one", r"\x02two", '"message":"3"') if part not in log] == []


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_a_500_injected_into_a_mock_server_call_exposes_a_missing_retry(folder: Path) -> None:
    text = "any(polls()), call('https://idp.test/users', b'{}'), time.sleep(999)"
    test = OperatorTest(script(folder, CALL + text), steps=[ORDER], stand_ins=USERS, **QUICK)
    point = ",step=1,verb=POST,resource=stand-in,nth=1"
    verdict = search(test, inject=[f"api-status:500{point}"])
    assert [str(finding.differences[0].key) for finding in verdict.findings] == ["stand-in user"]
    points = {
        candidate.fault: candidate
        for candidate in verdict.possible
        if str(candidate).endswith(point)
    }
    for harmless in ("api-lose-answer", "crash-before"):
        record = run_once(test, 0, [points[harmless]], verdict.fault_free, verdict.mask)
        assert (record.happened, record.symptoms) == ({0}, {})


def test_generated_mock_rules_cover_the_unmatched_calls_and_contain_no_secrets(
    folder: Path,
) -> None:
    text = """
call("https://chat.test/hooks/hunter2-hunter2?key=1", b"{}"), call("http://localhost:8200/health")
call("https://idp.test/users/1"), time.sleep(3), execute("login", "hunter2-hunter2")
time.sleep(999)
"""
    secret = "{apiVersion: v1, kind: Secret, metadata: {name: s}, stringData: {k: hunter2-hunter2}}"
    program = script(folder, CALL + EXEC + text)
    drafted, added = draft_stand_ins(
        OperatorTest(program, setup=[DATABASE, secret], stand_ins=USERS, **QUICK)
    )
    rules = read_script(parse_document(drafted).value)
    new = (
        HttpRule("chat.test/hooks/*", "POST", body={}),
        HttpRule("localhost:8200/health", "GET", body={}),
    )
    assert rules.http == (*read_script(USERS).http, *new)
    assert ([rule.command for rule in rules.exec], added) == (["login *"], 3)
