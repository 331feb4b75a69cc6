"""The code that all fault-injection tools share: search loop, workers, findings and reports.

``chaos``, ``operators``, ``lab`` and ``selftest`` each add a workload and checks. ``runner``
runs a cluster under faults, and ``read_checks`` reads users' checks of API objects. Every name
is imported on first use, so the lab loads nothing of Kubernetes.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports

if TYPE_CHECKING:
    from kube_actors.campaign.acceptance import append_accepted, finding_id, read_accepted
    from kube_actors.campaign.addresses import prefer_private
    from kube_actors.campaign.checks import Check, check_failure, find_unknown_name, read_checks
    from kube_actors.campaign.corpus import Corpus, State
    from kube_actors.campaign.exemptions import (
        Exempted,
        Exemption,
        describe_exemptions,
        exemptions_to_data,
    )
    from kube_actors.campaign.finding import Finding, describe_exception
    from kube_actors.campaign.helm import helm_environment
    from kube_actors.campaign.logs import captured_logs
    from kube_actors.campaign.recording import Recording, RecordingError
    from kube_actors.campaign.repetition import Repetitions, repeat
    from kube_actors.campaign.search import Budget, Limit, Round, run_rounds
    from kube_actors.campaign.seeds import parse_seeds
    from kube_actors.campaign.verdict import CampaignVerdict, Ending, NextCommand, RunSummary, Share
    from kube_actors.campaign.vocabulary import Objects, resource_problem, suggestion
    from kube_actors.campaign.workers import (
        Channel,
        Lost,
        StatefulPool,
        WorkerPool,
        keep_result,
        run_in_order,
    )
    from kube_actors.checkers import Minimized, minimize
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.campaign.acceptance": ["append_accepted", "finding_id", "read_accepted"],
            "kube_actors.campaign.addresses": ["prefer_private"],
            "kube_actors.campaign.checks": [
                "Check",
                "check_failure",
                "find_unknown_name",
                "read_checks",
            ],
            "kube_actors.campaign.corpus": ["Corpus", "State"],
            "kube_actors.campaign.exemptions": [
                "Exempted",
                "Exemption",
                "describe_exemptions",
                "exemptions_to_data",
            ],
            "kube_actors.campaign.finding": ["Finding", "describe_exception"],
            "kube_actors.campaign.helm": ["helm_environment"],
            "kube_actors.campaign.logs": ["captured_logs"],
            "kube_actors.campaign.recording": ["Recording", "RecordingError"],
            "kube_actors.campaign.repetition": ["Repetitions", "repeat"],
            "kube_actors.campaign.search": ["Budget", "Limit", "Round", "run_rounds"],
            "kube_actors.campaign.seeds": ["parse_seeds"],
            "kube_actors.campaign.verdict": [
                "CampaignVerdict",
                "Ending",
                "NextCommand",
                "RunSummary",
                "Share",
            ],
            "kube_actors.campaign.vocabulary": ["Objects", "resource_problem", "suggestion"],
            "kube_actors.campaign.workers": [
                "Channel",
                "Lost",
                "StatefulPool",
                "WorkerPool",
                "keep_result",
                "run_in_order",
            ],
            "kube_actors.checkers": ["Minimized", "minimize"],
        },
    )

__all__ = ["Finding", "Recording"]
