"""The conditions of ``wait_for``, and the same table run by the real ``kubectl wait``."""

from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kube_actors.client import parse_condition
from kube_actors.testing import BlockingCluster
from tests.kubectl.conftest import Kubectl

OBJECT = {
    "apiVersion": "apps/v1",
    "kind": "ControllerRevision",
    "metadata": {"name": "a", "labels": {"app.kubernetes.io/name": "shop"}},
    "revision": 3,
    "data": {
        "items": [
            {"type": "Ready", "port": 80, "on": True, "share": 0.5, "note": "a)b]"},
            {"type": "Synced", "port": 443, "on": False, "share": 1.5, "limit": 443},
        ],
        "one": [{"deep": {"leaf": "x"}}],
        "none": [],
        "null": None,
        "large": 12345678.5,
        "padded": " YQ== ",
    },
}
MET, UNMET, ERROR = "met", "unmet", "error"
AS_KUBECTL = [
    ('{.data.items[?(@.type=="Ready")].port}=80', MET),
    ("{.data.items[?( @.type == 'Synced' )].port}=80", UNMET),
    ("{.data.items[?(@.port>80)].type}=Synced", MET),
    ("{.data.items[?(@.share<1.0)].type}=Ready", MET),
    ("{.data.items[?(@.on==false)].type}=Synced", MET),
    ("{.data.items[?(@.port==@.limit)].type}=Synced", MET),
    ("{.data.items[?(@.limit)].type}=Synced", MET),
    ('{.data.items[?(@.note=="a)b]")].port}=80', MET),
    (r'{.data.items[?(@.type=="\x52e\u0061dy")].port}=80', MET),
    ('{.data.items[?(@.port=="80")].type}', ERROR),
    ('{.data[?(@.a=="b")]}', ERROR),
    (r"{.metadata.labels.app\.kubernetes\.io/name}=shop", MET),
    (r"{.metadata['labels']['app\.kubernetes\.io/name']}=shop", MET),
    ("{.metadata.labels['app.kubernetes.io/name']}=shop", UNMET),
    ("{.metadata.labels.*}=shop", MET),
    ("{.data.one[*].deep.leaf}=x", MET),
    ("{.data.none[*]}", UNMET),
    ("{.data.items[*].port}=80", ERROR),
    ("{.data.items[-1].port}=443", MET),
    ("{.data.items[-2].port}=80", MET),
    ("{.data.items[1:].port}=443", MET),
    ("{.data.items[:-1].port}=80", MET),
    ("{.data.items[::2].port}=80", MET),
    ("{.data.items[0,1].limit}=443", MET),
    ("{.data.items[0]['limit', 'port']}=80", MET),
    ("{.revision[0]}", ERROR),
    ("{..leaf}=x", MET),
    ("{.data..port}", ERROR),
    ("revision=3", MET),
    (".revision='3'", MET),
    ('{data.items[0].type}="Ready"', MET),
    ("{.data.items[0].type}=ready", UNMET),
    ("{.data.none}", MET),
    ("{.data.none}=[]", ERROR),
    ("{.data.null}", MET),
    ("{.data.absent}", UNMET),
    ("{.data.large}=1.23456785e+07", MET),
    ("{.data.padded}=YQ==", MET),
]
# kubectl gives up on a short list, splits at every single "=", and finds nothing after "{$".
BEYOND_KUBECTL = [
    ("{.data.items[2].port}", UNMET),
    ("{.data.items[1:5].port}", UNMET),
    ('{.data.null[?(@.a=="b")]}', UNMET),
    ('{.data.items[?(@.type!="Ready")].port}=443', MET),
    (".data.items[?(@.port<=80)].type=Ready", MET),
    ("{$.revision}=3", MET),
    ("'{.revision}'=3", MET),
]


def outcome(expression: str) -> str:
    condition = parse_condition(f"jsonpath={expression}")
    try:
        return MET if condition.holds(OBJECT) else UNMET
    except ValueError:
        return ERROR


@pytest.mark.parametrize(("expression", "expected"), AS_KUBECTL + BEYOND_KUBECTL)
def test_a_jsonpath_is_met_unmet_or_an_error(expression: str, expected: str) -> None:
    assert outcome(expression) == expected


@pytest.mark.system("kubectl")
def test_kubectl_agrees(tmp_path: Path) -> None:
    with BlockingCluster(masters=1, nodes=0, dns=False) as cluster:
        cluster.apply(OBJECT)
        kubectl = Kubectl(cluster.write_kubeconfig(tmp_path / "config"))
        found = []
        for text, _ in AS_KUBECTL:
            done = kubectl.run(
                "wait", "controllerrevision/a", f"--for=jsonpath={text}", "--timeout=0"
            )
            failure = UNMET if "condition not met" in done.stderr else ERROR
            found.append((text, failure if done.returncode else MET))
    assert found == AS_KUBECTL


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("jsonpath=", "write jsonpath="),
        ("jsonpath={}", "write jsonpath="),
        ("jsonpath={.a", "write jsonpath="),
        ("jsonpath={.a}{.b}", "one expression"),
        ("jsonpath={range .a[*]}{.b}{end}", "one expression"),
        ("jsonpath={.a}==b", "write jsonpath="),
        ("jsonpath={.a}=", "a value must follow"),
        ("jsonpath={.}", "selects no field"),
        ("jsonpath={.a.}", "a field name must follow"),
        ("jsonpath={.a b}", "unexpected 'b'"),
        ("jsonpath={.a[0}", "no closing"),
        ("jsonpath={.a[x]}", "not an index"),
        ('jsonpath={.a["x"]}', "not an index"),
        ("jsonpath={.a[::0]}", "greater than 0"),
        ("jsonpath={.a....b}", "follows"),
        ('jsonpath={.a[?(@.b=="c)]}', "unclosed quote"),
        ('jsonpath={.a[?(@.b="c")]}', "not one of the operators"),
        ("jsonpath={.a[?(@.b==Ready)]}", "a string is quoted"),
        ("jsonpath={.a[?(@.b==)]}", "lacks an operand"),
        ("jsonpath={.a[?(@.b==1 && @.c==2)]}", "one comparison"),
        (r'jsonpath={.a[?(@.b=="\q")]}', "not a valid escape"),
        ("jsonpath", "say what"),
        ("JSONPath={.a}", "say what"),
        ("{.status.phase}=Running", "say what"),
        ("phase=Running", "say what"),
        ("conditon=Ready", "say what"),
        ("Condition=Ready", "say what"),
        ("condition=", "say what"),
        ("condition=Ready=", "say what"),
        ("Ready==True", "say what"),
        ("Ready,Available", "say what"),
        ("--for=delete", "say what"),
    ],
)
def test_a_condition_that_does_not_parse_is_rejected(text: str, reason: str) -> None:
    with pytest.raises(ValueError, match=f"^invalid condition .*{reason}"):
        parse_condition(text)


def test_keywords_ignore_case_and_a_condition_may_have_its_own_status() -> None:
    assert parse_condition("Delete").holds(None)
    assert parse_condition("CREATE").holds({})
    conditions = ["junk", {"type": "example.com/Health", "status": "Degraded"}]
    obj = {"status": {"conditions": conditions}}
    assert parse_condition("condition=example.com/health=degraded").holds(obj)
    assert not parse_condition("example.com/Health").holds(obj)


PIECES = [*".[]()*,:-@$'\"\\ =<!{}01", "..", "[?(", ")]", "==", ".data", ".items", ".port"]


@given(st.lists(st.sampled_from(PIECES), max_size=12).map("".join))
def test_any_expression_gives_a_verdict_or_names_itself_in_the_error(expression: str) -> None:
    text = f"jsonpath={{{expression}}}"
    try:
        verdict: object = parse_condition(text).holds(OBJECT)
    except ValueError as error:
        verdict = str(error)
    assert isinstance(verdict, bool) or repr(text) in str(verdict)
