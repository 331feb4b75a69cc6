"""Which fields count as copies of one generated value, and how their difference reads."""

from collections.abc import Callable
from typing import Any

import pytest

from kube_actors.operators import JudgedRecord, Key, Mask
from kube_actors.operators.record.record import digest
from tests.operators.records import CONFIG, WIDGET, data, status, writing

SECRET = Key("", "secrets", "n", "login")
TOKENS = [f"{letter}Xq7mPz2w" for letter in "abcd"]
UUIDS = [f"{letter * 8}-0000-4000-8000-00000000000a" for letter in "abcd"]
Scenario = Callable[[str, str], JudgedRecord]


def differences(scenario: Scenario, values: list[str], *ignored: str) -> list[str]:
    """Judge a run in which two fields differ, which were equal in two fault-free runs."""
    runs = [scenario(value, value) for value in values[:2]]
    return list(map(str, Mask(ignored).learn(*runs).compare(scenario(*values[2:]), runs[0])))


def beside(fields: Callable[[str], Any], key: Key = WIDGET) -> Scenario:
    return lambda one, other: writing(data(id=one), (key, fields(other)))


IN_STATUS = beside(lambda value: {"status": {"id": value}})


def test_a_plain_text_copy_of_a_secret_value_is_compared_but_never_printed() -> None:
    scenario = beside(lambda value: {"data": {"id": digest(value.encode())}}, SECRET)
    copy, hashed = (digest(token.encode()) for token in TOKENS[2:])
    assert differences(scenario, TOKENS) == [
        f"{SECRET}: .data.id is '{hashed}', not '{copy}' as in {CONFIG} .data.id"
    ]


def test_a_generated_uuid_embedded_in_a_longer_string_must_match_its_original() -> None:
    assert differences(beside(lambda value: {"spec": {"conf": f"id = {value}\n"}}), UUIDS)


@pytest.mark.parametrize(
    ("values", "count"),
    [(TOKENS, 1), ([f"login@41{n}" for n in range(4)], 0), (["ab", "cd", "ef", "gh"], 0)],
)
def test_resource_versions_and_short_values_are_not_treated_as_copies_of_a_generated_value(
    values: list[str], count: int
) -> None:
    assert len(differences(IN_STATUS, values)) == count


def test_an_ignored_field_need_not_match_the_generated_value_that_it_copies() -> None:
    assert not differences(IN_STATUS, TOKENS, "widgets.status.id")


@pytest.mark.parametrize(
    "scenario",
    [
        beside(lambda value: {"metadata": {"annotations": {"trace": value}}}),
        beside(lambda value: {"status": {"past": [{"id": value}]}}),
        beside(lambda value: {"metadata": {"uid": value}, "spec": {"id": value}}),
        lambda one, other: writing(status(first=one, last=other)),
        lambda one, other: writing(data(id=one), status(first=one, last=other)),
    ],
    ids=["annotation", "list in a status", "uid", "one object", "one of two fields"],
)
def test_fields_that_share_a_value_by_coincidence_are_not_required_to_stay_equal(
    scenario: Scenario,
) -> None:
    assert not differences(scenario, UUIDS)


def test_two_fields_need_not_be_equal_if_they_differed_in_any_fault_free_run() -> None:
    runs = [IN_STATUS(UUIDS[one], UUIDS[other]) for one, other in ((0, 0), (1, 1), (2, 3))]
    assert not Mask().learn(*runs).compare(IN_STATUS(UUIDS[3], UUIDS[2]), runs[0])
