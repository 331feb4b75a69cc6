"""A pod's own requests and limits are completed from those of its containers."""

import pytest

from tests.api.objects import admitted, at, valid


@pytest.mark.parametrize(
    ("given", "limits_of_second", "expected"),
    [
        ({"limits": {"cpu": "4"}}, {}, {"limits": {"cpu": "4"}, "requests": {"cpu": "1"}}),
        ({"requests": {"cpu": "2"}}, {}, {"requests": {"cpu": "2"}}),
        (
            {"requests": {"cpu": "2"}},
            {"cpu": "2"},
            {"requests": {"cpu": "2"}, "limits": {"cpu": "3"}},
        ),
        (
            {"requests": {"cpu": "5"}},
            {"cpu": "2"},
            {"requests": {"cpu": "5"}, "limits": {"cpu": "5"}},
        ),
        ({}, {"cpu": "2"}, {}),
    ],
)
def test_a_missing_limit_is_the_sum_only_if_each_container_has_one(
    given, limits_of_second, expected
):
    containers = [
        {"name": "a", "image": "a", "resources": {"limits": {"cpu": "1"}}},
        {"name": "b", "image": "b", "resources": {"limits": limits_of_second}},
    ]
    pod = at(at(valid("Pod"), "spec.containers", containers), "spec.resources", given)
    assert admitted(pod)["spec"]["resources"] == expected
