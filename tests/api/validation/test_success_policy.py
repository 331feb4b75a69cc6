"""A Job's success policy is checked against the limits that apply to it, and no others."""

import pytest

from kube_actors.api.validation.batch.policies import success_policy


@pytest.mark.parametrize(
    ("completions", "rule", "limits"),
    [
        (2, {}, []),
        (0, {}, ["completions"]),
        (2, {"succeededIndexes": "0"}, ["succeededIndexes field"]),
        (1, {"succeededIndexes": "0"}, ["completions", "succeededIndexes field"]),
    ],
)
def test_succeeded_count_is_limited_by_indexes_only_if_they_are_given(completions, rule, limits):
    policy = {"rules": [{"succeededCount": 2, **rule}]}
    spec = {"completionMode": "Indexed", "completions": completions, "successPolicy": policy}
    messages = [cause.message for cause in success_policy(spec, "spec")]
    assert [text.rpartition("specified ")[2].rstrip(")") for text in messages] == limits
