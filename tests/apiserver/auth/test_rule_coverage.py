"""The order on rules agrees with asking every question there is in a small world."""

from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kube_actors.apiserver.auth.authorization import Attributes, Rule
from kube_actors.apiserver.auth.covering import atoms, described, uncovered
from tests.support.property_examples import examples

VERBS = ("get", "list")
GROUPS = ("", "apps")
RESOURCES = ("pods", "pods/log", "pods/scale", "nodes")
NAMES = ("a", "b")
URLS = ("/a", "/a/b", "/b")
# What no rule names: only a wildcard reaches it.
OTHER = "other"


def some(values: tuple[str, ...]) -> Any:
    return st.lists(st.sampled_from(values), min_size=1, max_size=2, unique=True)


RESOURCE_RULES = st.fixed_dictionaries(
    {
        "verbs": some((*VERBS, "*")),
        "apiGroups": some((*GROUPS, "*")),
        "resources": some((*RESOURCES, "*", "*/log", "*/scale")),
    },
    optional={"resourceNames": some(NAMES)},
)
URL_RULES = st.fixed_dictionaries(
    {"verbs": some((*VERBS, "*")), "nonResourceURLs": some((*URLS, "*", "/a*", "/a/*", "/*"))}
)
RULES = st.lists(st.one_of(RESOURCE_RULES, URL_RULES), max_size=4)

QUESTIONS = [
    Attributes(verb, group, resource, subresource, "", name)
    for verb in (*VERBS, OTHER)
    for group in (*GROUPS, OTHER)
    for resource in ("pods", "nodes", OTHER)
    for subresource in ("", "log", "scale", OTHER)
    for name in ("", *NAMES, OTHER)
] + [
    Attributes(verb, path=path)
    for verb in (*VERBS, OTHER)
    for path in (*URLS, "/a-other", "/a/other", "/other", "other")
]


def allowed(rules: list[dict[str, Any]]) -> set[Attributes]:
    compiled = [
        Rule(
            "",
            frozenset(rule["verbs"]),
            frozenset(rule.get("apiGroups", ())),
            frozenset(rule.get("resources", ())),
            frozenset(rule.get("resourceNames", ())),
            tuple(rule.get("nonResourceURLs", ())),
            rule,
        )
        for rule in rules
    ]
    return {asked for asked in QUESTIONS if any(rule.allows(asked) for rule in compiled)}


@settings(max_examples=examples(40))
@given(RULES, RULES)
def test_rules_are_covered_when_everything_they_allow_is_allowed(
    held: list[dict[str, Any]], wanted: list[dict[str, Any]]
) -> None:
    assert (uncovered(held, wanted) == []) == (allowed(wanted) <= allowed(held))


@settings(max_examples=examples(40))
@given(RULES, RULES)
def test_what_is_missing_is_all_that_is_missing(
    held: list[dict[str, Any]], wanted: list[dict[str, Any]]
) -> None:
    missing = uncovered(held, wanted)
    assert uncovered([*held, *missing], wanted) == []
    assert all(uncovered(held, [atom]) == [atom] for atom in missing)


@settings(max_examples=examples(30))
@given(RULES)
def test_atoms_allow_what_their_rules_allow(rules: list[dict[str, Any]]) -> None:
    assert allowed([atom for rule in rules for atom in atoms(rule)]) == allowed(rules)


def rule(**fields: Any) -> dict[str, Any]:
    names = {"groups": "apiGroups", "names": "resourceNames", "urls": "nonResourceURLs"}
    return {names.get(field, field): value for field, value in fields.items()}


@pytest.mark.parametrize(
    ("rules", "text"),
    [
        (
            [rule(groups=["", "apps"], resources=["pods"], verbs=["get", "list"])],
            '{APIGroups:[""], Resources:["pods"], Verbs:["get" "list"]}\n'
            '{APIGroups:["apps"], Resources:["pods"], Verbs:["get" "list"]}',
        ),
        (
            [rule(groups=[""], resources=["pods"], names=["a"], verbs=["get"])],
            '{APIGroups:[""], Resources:["pods"], ResourceNames:["a"], Verbs:["get"]}',
        ),
        (
            [rule(urls=["/a*"], verbs=["get"])],
            '{NonResourceURLs:["/a*"], Verbs:["get"]}',
        ),
    ],
)
def test_missing_rules_are_named_as_kubernetes_names_them(
    rules: list[dict[str, Any]], text: str
) -> None:
    assert described(uncovered([], rules)) == text


def test_what_is_held_is_read_once_and_not_for_every_atom() -> None:
    class Counted(dict[str, Any]):
        reads = 0

        def get(self, *arguments: Any) -> Any:
            self.reads += 1
            return super().get(*arguments)

    held = Counted(rule(groups=["*"], resources=["*"], verbs=["get"]))
    words = [f"w{number}" for number in range(30)]
    assert uncovered([held], [rule(groups=words, resources=words, verbs=["get"])]) == []
    assert held.reads < 10
