"""Runs of the correct code, shared by the tests that check them."""

from functools import cache

from kube_actors.selftest import Run, find_scenario


@cache
def shared_run(scenario: str, seed: int) -> Run:
    """Run a seed once per process. Do not call this while a mutant or a patch is applied."""
    return find_scenario(scenario).run(seed)


def assert_seeds_pass(scenario: str, seeds: range) -> None:
    """Run seeds until one has a finding, and fail with the command that replays it."""
    for seed in seeds:
        findings = find_scenario(scenario).run(seed).findings
        assert not findings, f"{findings[0]}\nkube-actors sim replay {seed} --scenario {scenario}"
