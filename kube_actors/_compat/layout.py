"""Where the testing packages of earlier releases are now. All names are below ``kube_actors``."""

from typing import Final

MOVED_MODULES: Final = {
    "cluster.drop_in": "cluster.kind_replacement",
    "cluster.protocol": "cluster.custom_consensus",
    "debug": "admin_api",
    "debug.api_faults": "faults.api_rules",
    "debug.trace": "faults.api_trace",
    "host.skipping": "host.time_skipping",
    "lab.page": "lab.stepper_ui",
    "lab.real": "replicated",
    "lab.real.driver": "lab.serving",
    "lab.real.transfers": "raft.transfers",
    "lab.search": "lab.exhaustive",
    "lab.seeded": "lab.randomized",
    "lab.system": "lab.untimed",
    "lab.workloads": "workloads",
    "machine": "simulation",
    "machine.files": "simulation.files",
    "machine.guest": "simulation.processes",
    "machine.network": "simulation.network",
    "network.guard": "outbound.guard",
    "network.http": "outbound.http",
    "network.routes": "outbound.routes",
    "operators.acceptance": "operators.search.acceptance",
    "operators.baseline": "operators.search.baseline",
    "operators.cache": "operators.run_cache",
    "operators.causes": "operators.judge.causes",
    "operators.checkpoints": "operators.search.checkpoints",
    "operators.checks": "campaign.checks",
    "operators.comparison": "operators.judge.comparison",
    "operators.confirmation": "operators.search.confirmation",
    "operators.definition": "operators.plan.definition",
    "operators.fields": "operators.record.fields",
    "operators.first_run": "operators.search.first_run",
    "operators.goal": "operators.judge.goal",
    "operators.grouping": "operators.judge.failures",
    "operators.histories": "operators.judge.histories",
    "operators.injection_points": "operators.plan.injection_points",
    "operators.injector": "operators.run.injector",
    "operators.locks": "operators.run.observer",
    "operators.logs": "operators.record.logs",
    "operators.names": "operators.judge.names",
    "operators.observer": "operators.run.observer",
    "operators.ordering": "operators.plan.ordering",
    "operators.output": "operators.run.observer",
    "operators.paths": "operators.judge.paths",
    "operators.plans": "operators.plan.ordering",
    "operators.provenance": "operators.judge.provenance",
    "operators.recording": "operators.scenario_recorder",
    "operators.regression": "operators.report.regression",
    "operators.relaxation": "operators.search.first_run",
    "operators.retries": "operators.judge.goal",
    "operators.startup": "operators.report.startup",
    "operators.state_checks": "operators.plan.checks",
    "operators.steps": "operators.plan.steps",
    "operators.supervisor": "operators.run.supervisor",
    "operators.timeline": "operators.report.timeline",
    "operators.timing": "operators.plan.timing",
    "operators.user": "operators.run.user",
    "operators.verdict": "operators.report.verdict",
    "operators.vocabulary": "campaign.vocabulary",
    "operators.waiting": "operators.run.waiting",
    "operators.work": "operators.judge.work",
    "simulation.ambient": "simulation.in_process",
    "simulation.campaign": "selftest.campaign",
    "simulation.cluster": "selftest.cluster",
    "simulation.consistency": "checkers.consistency",
    "simulation.coverage": "selftest.coverage",
    "simulation.delta_debugging": "delta_debugging",
    "simulation.entry_point": "cluster.entry_point",
    "simulation.evidence": "faults.evidence",
    "simulation.guest": "simulation.in_process",
    "simulation.guest.loop": "simulation.in_process.guest_loop",
    "simulation.harness": "selftest.harness",
    "simulation.linearizability": "checkers.linearizability",
    "simulation.logs": "campaign.logs",
    "simulation.mutant": "selftest.mutant",
    "simulation.raft": "selftest.raft",
    "simulation.raft.faults.leader_sequences": "selftest.raft.faults.sequences",
    "simulation.rarity": "selftest.rarity",
    "simulation.recording": "campaign.recording",
    "simulation.report": "campaign.report",
    "simulation.runner": "campaign.runner",
    "simulation.scenario": "selftest.scenario",
    "simulation.schedule": "selftest.schedule",
    "simulation.shrink": "selftest.shrink",
    "simulation.store": "selftest.store",
    "simulation.variant": "selftest.variant",
    "simulation.workers": "campaign.workers",
    "soak": "chaos",
    "store.saved": "store.backup",
}
"""Applied after ``MODULES``. The longest match wins, and what was below a package moves with it."""

MOVED_NAMES: Final = {
    "simulation": {
        "invariants": ("Invariant InvariantViolation Violation Violations"),
        "selftest": (
            "Campaign Caught Mutant Patch Run Scenario "
            "ScheduleError Shrunk UnknownMutant UnknownScenario Variant "
            "failures_as_findings find_scenario generating "
            "load_scenarios register replay_command run_campaign shrink_schedule"
        ),
        "campaign": (
            "Finding Lost Minimized Recording RecordingError WorkerPool minimize parse_seeds "
            "run_in_order"
        ),
        "_compat.mutant_listings": ("find_mutants load_mutants"),
        "cluster": ("run"),
        "faults": ("Evidence"),
        "_compat.schedules": "CatalogueFault Fault FaultSchedule VerbRule",
    },
    "simulation.schedule": {"_compat.schedules": "CatalogueFault Fault FaultSchedule VerbRule"},
    "debug": {
        "faults": (
            "ApiChaos ApiFault ApiFaults AskedMessages AskedSequence AskedTrace EVENTS FaultHit "
            "FaultKind FaultRule KINDS StandingRule Trace Traced WRITES"
        ),
    },
    "network": {
        "outbound": (
            "HttpConnection MalformedResponse SimulatedAddress StaleConnection connect_socket "
            "connect_tcp connect_udp connect_within connection_error_reason guard_addresses "
            "is_plaintext unverified_tls"
        ),
    },
    "operators.run": {
        "operators": ("draft_stand_ins run_once"),
    },
    "lab.real": {
        "lab": ("NodeClient Rejected connect serve"),
    },
    "simulation.scenario": {
        "campaign": ("Finding describe_exception"),
    },
    "simulation.campaign": {
        "campaign": ("parse_seeds"),
    },
}
"""The names that have left a module, by the package that exports them now."""


def moved_names(module: str) -> dict[str, str]:
    """Map the names that have left ``module`` to where they are, as ``package:name``."""
    moved = MOVED_NAMES.get(module.removeprefix("kube_actors."), {})
    return {
        name: f"kube_actors.{to}:{name}" for to, names in moved.items() for name in names.split()
    }


def moved_module(module: str) -> str:
    """Return the path of a module after the moves of ``MOVED_MODULES``."""
    if to := MOVED_MODULES.get(module.removeprefix("kube_actors.")):
        return f"kube_actors.{to}"
    package, _, last = module.rpartition(".")
    return f"{moved_module(package)}.{last}" if package else module
