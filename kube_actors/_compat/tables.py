"""Old names and their replacements. A target is ``module`` or ``module:name``."""

from typing import Final

NAMES: Final = {
    "kube_actors.controllers:run_controller": "kube_actors._compat.controllers:run_controller",
    "kube_actors.etcd:tls_context": "kube_actors._compat.etcd:tls_context",
    "kube_actors.raft:replication": "kube_actors.raft.rules.replication",
    "kube_actors.scheduler:NodeInfo": "kube_actors.scheduler.picture.node:NodeInfo",
    "kube_actors.scheduler:PodInfo": "kube_actors.scheduler.pods.pod:PodInfo",
    "kube_actors.simulation.raft:RaftWorld": "kube_actors.simulation.raft:RaftSimulation",
    "kube_actors.simulation.raft:Weather": "kube_actors.simulation.raft:SwarmConfig",
    "kube_actors.simulation.store:StoreWorld": "kube_actors.simulation.store:StoreSimulation",
    "kube_actors.simulation.store:Weather": "kube_actors.simulation.store:SwarmConfig",
    "kube_actors.simulation.store:PROMISES": "kube_actors.simulation.store:INVARIANTS",
    "kube_actors.simulation.cluster:ClusterWorld": (
        "kube_actors.simulation.cluster:ClusterSimulation"
    ),
    "kube_actors.simulation.cluster:PROMISES": "kube_actors.simulation.cluster:INVARIANTS",
}
"""Names that a package exported. Its hook is ``old_names``."""

ATTRIBUTES: Final = {
    "Actor.system": "runtime",
    "ActorSystem.inhabit": "run_incarnation",
    "ActorSystem.supervisor_of": "kube_actors._compat.actor:supervisor_of",
    "ActorSystem.supervisors": "kube_actors._compat.actor:supervisors",
    "ActorSimulation.breaches": "violations",
    "ActorSimulation.counts": "coverage",
    "StreamWriter.sent": "_flow.sent",
    "Supervisor.system": "_runtime",
}
"""Members of classes: today's attribute path, or a target that is a method or a property. The hook
is ``OldAttribute``."""

KEYWORDS: Final = {
    "Supervisor.__init__": {"system": "runtime"},
}
"""Renamed parameters. The hook is ``accepts_old_keywords``."""

MODULES: Final = {
    "kube_actors.simulation.cluster.faults.chaos": (
        "kube_actors.simulation.cluster.faults.injection"
    ),
    "kube_actors.simulation.cluster.faults.weather": (
        "kube_actors.simulation.cluster.faults.generator"
    ),
    "kube_actors.simulation.cluster.happenings": "kube_actors.simulation.cluster.coverage_points",
    "kube_actors.simulation.cluster.judges": "kube_actors.simulation.cluster.checkers",
    "kube_actors.simulation.cluster.judges.bench": (
        "kube_actors.simulation.cluster.checkers.registry"
    ),
    "kube_actors.simulation.cluster.promises": "kube_actors.simulation.cluster.invariants",
    "kube_actors.simulation.cluster.world": "kube_actors.simulation.cluster.simulator",
    "kube_actors.simulation.raft.faults.stories": "kube_actors.simulation.raft.faults.sequences",
    "kube_actors.simulation.raft.faults.troubles": (
        "kube_actors.simulation.raft.faults.leader_sequences"
    ),
    "kube_actors.simulation.raft.judges": "kube_actors.simulation.raft.checkers",
    "kube_actors.simulation.raft.judges.turns": "kube_actors.simulation.raft.checkers.sessions",
    "kube_actors.simulation.raft.mutants.worlds": "kube_actors.simulation.raft.mutants.scenarios",
    "kube_actors.simulation.raft.weather": "kube_actors.simulation.raft.swarm",
    "kube_actors.simulation.raft.world": "kube_actors.simulation.raft.simulator",
    "kube_actors.simulation.store.faults.chaos": "kube_actors.simulation.store.faults.injection",
    "kube_actors.simulation.store.judges": "kube_actors.simulation.store.checkers",
    "kube_actors.simulation.store.judges.answers": (
        "kube_actors.simulation.store.checkers.responses"
    ),
    "kube_actors.simulation.store.judges.fates": "kube_actors.simulation.store.checkers.write_once",
    "kube_actors.simulation.store.promises": "kube_actors.simulation.store.invariants",
    "kube_actors.simulation.store.users.told": "kube_actors.simulation.store.users.requests",
    "kube_actors.simulation.store.weather": "kube_actors.simulation.store.swarm",
    "kube_actors.simulation.store.world": "kube_actors.simulation.store.simulator",
    "kube_actors.simulation.surroundings": "kube_actors.simulation.harness",
    "kube_actors.simulation.surroundings.store_happenings": (
        "kube_actors.simulation.harness.store_coverage"
    ),
}
"""Modules and packages that have moved. What was below a package has moved with it. The hook is
``kube_actors._compat_finder``."""
