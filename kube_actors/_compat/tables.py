"""Old names and their replacements. A target is ``module`` or ``module:name``."""

# ruff: noqa: E501  # one row for each name

from typing import Final

NAMES: Final = {
    "kube_actors.network:carry_late": "kube_actors.network:forward_delayed",
    "kube_actors.network:reason_of": "kube_actors.network:connection_error_reason",
    "kube_actors.cluster:RunsAlready": "kube_actors.cluster:AlreadyRunning",
    "kube_actors.cluster:DirectoryRefused": "kube_actors.cluster:DataDirectoryError",
    "kube_actors.cluster:keep_masters": "kube_actors.cluster:record_master_count",
    "kube_actors.client:Door": "kube_actors.client:FailoverTransport",
    "kube_actors.client:PodTalks": "kube_actors.client:PodStreaming",
    "kube_actors.client:say": "kube_actors.client:send_to_session",
    "kube_actors.client:pod_trouble": "kube_actors.client:pod_unready_reason",
    "kube_actors.actor:OutsideTrouble": "kube_actors.actor:ExternalError",
    "kube_actors.actor:spell": "kube_actors.actor:format_field",
    "kube_actors.actor:read_meanings": "kube_actors.actor:read_help_texts",
    "kube_actors.actor:tell_metrics": "kube_actors.actor:serve_metrics",
    "kube_actors.actor:Parking": "kube_actors.actor:WaitQueue",
    "kube_actors.actor:Answering": "kube_actors.actor:OnDemandHandler",
    "kube_actors.api:twin": "kube_actors.api:ipv6_counterpart",
    "kube_actors.grpc:Answers": "kube_actors.grpc:ResponseWriter",
    "kube_actors.network:Fabric": "kube_actors.network:ClusterNetwork",
    "kube_actors.operators:Trial": "kube_actors.operators:OperatorTest",
    "kube_actors.operators:BadTrial": "kube_actors.operators:InvalidTest",
    "kube_actors.operators:Mishap": "kube_actors.operators:InjectionPoint",
    "kube_actors.operators:MISHAPS": "kube_actors._compat.operators:MISHAPS",
    "kube_actors.operators:ORACLES": "kube_actors._compat.operators:ORACLES",
    "kube_actors.operators:live_through": "kube_actors.operators:run_once",
    "kube_actors.operators:veiled": "kube_actors.operators:redact_secret",
    "kube_actors.raft:TransferRefused": "kube_actors.raft:TransferRejected",
    "kube_actors.raft:quickly": "kube_actors.raft:with_fast_init",
    "kube_actors.raft:SnapshotPiece": "kube_actors.raft:ReceivedChunk",
    "kube_actors.raft:ChunkRefusal": "kube_actors.raft:ChunkRejection",
    "kube_actors.scheduler:Refusal": "kube_actors.scheduler:SchedulingFailure",
    "kube_actors.serialization:Boundary": "kube_actors.serialization:StrictConverter",
    "kube_actors.controllers:run_controller": "kube_actors._compat.controllers:run_controller",
    "kube_actors.etcd:tls_context": "kube_actors._compat.etcd:tls_context",
    "kube_actors.raft:replication": "kube_actors.raft.rules.replication",
    "kube_actors.scheduler:NodeInfo": "kube_actors.scheduler.cache.node:NodeInfo",
    "kube_actors.scheduler:PodInfo": "kube_actors.scheduler.pods.pod:PodInfo",
    "kube_actors.simulation:FaultSupport": "kube_actors._compat.translation:FaultSupport",
    "kube_actors.simulation:translate_schedule": (
        "kube_actors._compat.translation:translate_schedule"
    ),
    "kube_actors.simulation.raft:RaftWorld": "kube_actors.simulation.raft:RaftSimulation",
    "kube_actors.simulation.raft:Weather": "kube_actors.simulation.raft:SwarmConfig",
    "kube_actors.simulation.store:StoreWorld": "kube_actors.simulation.store:StoreSimulation",
    "kube_actors.simulation.store:Weather": "kube_actors.simulation.store:SwarmConfig",
    "kube_actors.simulation.store:PROMISES": "kube_actors.simulation.store:INVARIANTS",
    "kube_actors.simulation.cluster:ClusterWorld": (
        "kube_actors.simulation.cluster:ClusterSimulation"
    ),
    "kube_actors.simulation.cluster.workloads:keep_apart": (
        "kube_actors.simulation.cluster.workloads:run_anti_affinity_pods"
    ),
    "kube_actors.simulation.cluster.workloads:apply_by_turns": (
        "kube_actors.simulation.cluster.workloads:apply_concurrently"
    ),
    "kube_actors.simulation.cluster.workloads:come_and_go": (
        "kube_actors.simulation.cluster.workloads:write_and_delete_range"
    ),
    "kube_actors.simulation.cluster.workloads:fill_and_make_room": (
        "kube_actors.simulation.cluster.workloads:exhaust_store_quota"
    ),
    "kube_actors.simulation.cluster.workloads:hoard": (
        "kube_actors.simulation.cluster.workloads:exhaust_resource_quota"
    ),
    "kube_actors.simulation.cluster.workloads:join_and_leave": (
        "kube_actors.simulation.cluster.workloads:churn_nodes"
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
    "ActorSimulation.chaos": "injector",
    "ActorSimulation.counts": "coverage",
    "Child.rests": "passivates",
    "Client.hurried": "with_timeouts",
    "Cluster.page": "dashboard",
    "Cluster.troubles": "disk_errors",
    "FailoverTransport.hurried": "with_timeouts",
    "FailoverTransport.patience_s": "retry_s",
    "Finding.again": "replay",
    "Finding.mishaps": "faults",
    "Finding.oracle": "kube_actors._compat.operators:oracle",
    "InjectionPoint.kind": "kube_actors._compat.operators:kind",
    "InjectionPoint.told": "describe",
    "Mask.taught": "learn",
    "Mutant.hunt": "search",
    "Mutant.plant": "apply",
    "Mutant.planted": "injected",
    "Mutant.promises": "invariants",
    "Record.breaches": "kube_actors._compat.operators:breaches",
    "Record.struck": "injected",
    "Verdict.faultless": "fault_free",
    "RaftConfig.tell_commits": "broadcast_commits",
    "StreamWriter.sent": "_flow.sent",
    "Supervisor.system": "_runtime",
    "Verbs.door": "transport",
}
"""Members of classes: today's attribute path, or a target that is a method or a property. The hook
is ``OldAttribute``."""

KEYWORDS: Final = {
    "Child.__init__": {"rests": "passivates"},
    "Client.__init__": {"door": "transport"},
    "Client.with_timeouts": {"patience_s": "retry_s"},
    "FailoverTransport.__init__": {"patience_s": "retry_s"},
    "FailoverTransport.with_timeouts": {"patience_s": "retry_s"},
    "Finding.__init__": {"oracle": "invariant", "mishaps": "faults", "again": "replay"},
    "InjectionPoint.__init__": {"kind": "fault"},
    "Mask.divergence": {"faultless": "fault_free"},
    "Mutant.__init__": {"plant": "apply", "promises": "invariants"},
    "find_mutants": {"world": "target"},
    "load_mutants": {"world": "target"},
    "Record.__init__": {"breaches": "violations"},
    "Verdict.__init__": {"faultless": "fault_free"},
    "run_once": {"trial": "test", "mishaps": "faults", "faultless": "fault_free"},
    "search": {"trial": "test"},
    "PodStream.__init__": {"door": "transport"},
    "RaftConfig.__init__": {"tell_commits": "broadcast_commits"},
    "Supervisor.__init__": {"system": "runtime"},
    "Verbs.__init__": {"door": "transport"},
    "Watch.__init__": {"door": "transport"},
}
"""Renamed parameters. The hook is ``accepts_old_keywords`` or ``accepts_old_fields``."""

WORDS: Final = {
    "same-end": "final-state",
    "rest": "quiescence",
    "at-work": "progress",
    "ours": "internal-error",
    "lost-answer": "api-lose-answer",
    "error": "api-status:500",
    "busy": "api-status:429",
    "overtaken": "api-delay",
    "late": "api-hold-event",
    "blind": "api-expire-watch",
    "cut": "api-cut-watch",
    "away": "kill:operator",
    "master": "kill:master",
}
"""Faults and invariants of operator tests. The hook is ``current_word``."""

MODULES: Final = {
    "kube_actors.actor.life": "kube_actors.actor.supervision",
    "kube_actors.actor.life.answering": "kube_actors.actor.supervision.on_demand",
    "kube_actors.actor.life.resting": "kube_actors.actor.supervision.passivation",
    "kube_actors.actor.life.telling": "kube_actors.actor.supervision.metrics_endpoint",
    "kube_actors.actor.loop.asyncio_parking": "kube_actors.actor.loop.asyncio_wait_queue",
    "kube_actors.actor.loop.parking": "kube_actors.actor.loop.wait_queue",
    "kube_actors.actor.loop.shortage": "kube_actors.actor.loop.resource_exhaustion",
    "kube_actors.actor.loop.trio_parking": "kube_actors.actor.loop.trio_wait_queue",
    "kube_actors.actor.process_numbers": "kube_actors.actor.process_metrics",
    "kube_actors.actor.talk": "kube_actors.actor.messaging",
    "kube_actors.actor.talk.speaker": "kube_actors.actor.messaging.sender",
    "kube_actors.actor.tcp.events.inlets": "kube_actors.actor.tcp.events.read_waiters",
    "kube_actors.actor.tcp.greetings": "kube_actors.actor.tcp.pending_handshakes",
    "kube_actors.actor.tcp.troubles": "kube_actors.actor.tcp.rate_limited_log",
    "kube_actors.api.cel.program.pieces": "kube_actors.api.cel.program.inline_budget",
    "kube_actors.api.defaults.held": "kube_actors.api.defaults.zero_values",
    "kube_actors.api.manifest.nodes": "kube_actors.api.manifest.value_limit",
    "kube_actors.api.quotas.charging": "kube_actors.api.quotas.evaluation",
    "kube_actors.api.quotas.counting": "kube_actors.api.quotas.usage",
    "kube_actors.api.quotas.meters": "kube_actors.api.quotas.evaluators",
    "kube_actors.api.tables.traffic": "kube_actors.api.tables.networking",
    "kube_actors.api.tables.words": "kube_actors.api.tables.formatting",
    "kube_actors.api.validation.custom.quick": "kube_actors.api.validation.custom.fast_path",
    "kube_actors.apiserver.admission.node.own": "kube_actors.apiserver.admission.node.own_objects",
    "kube_actors.apiserver.admission.node.refused": "kube_actors.apiserver.admission.node.errors",
    "kube_actors.apiserver.admission.pod_security.judgement": "kube_actors.apiserver.admission.pod_security.evaluation",
    "kube_actors.apiserver.admission.pod_security.offenders": "kube_actors.apiserver.admission.pod_security.violation_details",
    "kube_actors.apiserver.admission.turns": "kube_actors.apiserver.admission.keyed_lock",
    "kube_actors.apiserver.admission.webhooks.rounds": "kube_actors.apiserver.admission.webhooks.reinvocation",
    "kube_actors.apiserver.audit.trail": "kube_actors.apiserver.audit.event_builder",
    "kube_actors.apiserver.bootstrap.news": "kube_actors.apiserver.bootstrap.change_notification",
    "kube_actors.apiserver.cache.audience": "kube_actors.apiserver.cache.watcher_group",
    "kube_actors.apiserver.cache.past": "kube_actors.apiserver.cache.history",
    "kube_actors.apiserver.cache.rota": "kube_actors.apiserver.cache.wakeup_queue",
    "kube_actors.apiserver.doors": "kube_actors.apiserver.endpoints",
    "kube_actors.apiserver.doors.departure": "kube_actors.apiserver.endpoints.disconnect",
    "kube_actors.apiserver.doors.layout": "kube_actors.apiserver.endpoints.json_layout",
    "kube_actors.apiserver.doors.pace": "kube_actors.apiserver.endpoints.loop_budget",
    "kube_actors.apiserver.doors.reception": "kube_actors.apiserver.endpoints.priority_and_fairness",
    "kube_actors.apiserver.doors.shares": "kube_actors.apiserver.endpoints.fair_shares",
    "kube_actors.apiserver.doors.talks": "kube_actors.apiserver.endpoints.streaming",
    "kube_actors.apiserver.doors.talks.line": "kube_actors.apiserver.endpoints.streaming.connection",
    "kube_actors.apiserver.doors.traffic": "kube_actors.apiserver.endpoints.in_flight",
    "kube_actors.apiserver.fairness": "kube_actors.apiserver.flow_control",
    "kube_actors.apiserver.fairness.upkeep": "kube_actors.apiserver.flow_control.maintenance",
    "kube_actors.apiserver.faults.book": "kube_actors.apiserver.faults.rule_set",
    "kube_actors.apiserver.faults.possible": "kube_actors.apiserver.faults.applicability",
    "kube_actors.apiserver.intents": "kube_actors.apiserver.apply_cache",
    "kube_actors.apiserver.output.accepting": "kube_actors.apiserver.output.negotiation",
    "kube_actors.apiserver.output.forms": "kube_actors.apiserver.output.formats",
    "kube_actors.apiserver.pages": "kube_actors.apiserver.non_resource",
    "kube_actors.apiserver.pages.pages": "kube_actors.apiserver.non_resource.routes",
    "kube_actors.apiserver.side_thread": "kube_actors.apiserver.worker_thread",
    "kube_actors.apiserver.subresources.finalize": "kube_actors.apiserver.subresources.table",
    "kube_actors.apiserver.verbs.admitting": "kube_actors.apiserver.verbs.admission",
    "kube_actors.apiserver.verbs.admitting.way": "kube_actors.apiserver.verbs.admission.pipeline",
    "kube_actors.apiserver.verbs.applying": "kube_actors.apiserver.verbs.server_side_apply",
    "kube_actors.apiserver.verbs.changing": "kube_actors.apiserver.verbs.updates",
    "kube_actors.apiserver.verbs.charging": "kube_actors.apiserver.verbs.admission.resource_quota",
    "kube_actors.apiserver.verbs.granting": "kube_actors.apiserver.verbs.escalation",
    "kube_actors.apiserver.verbs.managing": "kube_actors.apiserver.verbs.field_manager",
    "kube_actors.apiserver.verbs.reading": "kube_actors.apiserver.verbs.reads",
    "kube_actors.apiserver.verbs.watching": "kube_actors.apiserver.verbs.watches",
    "kube_actors.apiserver.who": "kube_actors.apiserver.auth",
    "kube_actors.boundary": "kube_actors.serialization",
    "kube_actors.boundary.boundary": "kube_actors.serialization.converter",
    "kube_actors.boundary.refusal": "kube_actors.serialization.errors",
    "kube_actors.cli.demo.story": "kube_actors.cli.demo.scenario",
    "kube_actors.cli.etcd.door": "kube_actors.cli.etcd.listener",
    "kube_actors.cli.looking": "kube_actors.cli.top",
    "kube_actors.cli.sim.pages": "kube_actors.cli.sim.reports",
    "kube_actors.cli.sim.questions": "kube_actors.cli.sim.options",
    "kube_actors.client.door": "kube_actors.client.transport",
    "kube_actors.client.talks": "kube_actors.client.streaming",
    "kube_actors.client.talks.steps": "kube_actors.client.streaming.shielding",
    "kube_actors.cluster.answers": "kube_actors.cluster.store_status",
    "kube_actors.cluster.front_door": "kube_actors.cluster.load_balancer",
    "kube_actors.cluster.life": "kube_actors.cluster.lifecycle",
    "kube_actors.cluster.looking": "kube_actors.cluster.dashboard",
    "kube_actors.cluster.looking.lookout": "kube_actors.cluster.dashboard.inspector",
    "kube_actors.cluster.looking.page": "kube_actors.cluster.dashboard.app",
    "kube_actors.cluster.processes.refusals": "kube_actors.cluster.processes.rejections",
    "kube_actors.cluster.talking": "kube_actors.cluster.cluster",
    "kube_actors.controllers.autoscaling.pace": "kube_actors.controllers.autoscaling.behavior",
    "kube_actors.controllers.loop.fences": "kube_actors.controllers.loop.expectations",
    "kube_actors.controllers.loop.pace": "kube_actors.controllers.loop.rate_limiter",
    "kube_actors.controllers.workloads.deployment.situation": "kube_actors.controllers.workloads.deployment.rollout_state",
    "kube_actors.controllers.workloads.job.ending": "kube_actors.controllers.workloads.job.completion",
    "kube_actors.dns.answering": "kube_actors.dns.resolver",
    "kube_actors.dns.answers": "kube_actors.dns.response_cache",
    "kube_actors.etcd.refusals": "kube_actors.etcd.client_errors",
    "kube_actors.etcd.services.visitors": "kube_actors.etcd.services.authenticator",
    "kube_actors.kwok.scene": "kube_actors.kwok.template_functions",
    "kube_actors.network.fabric": "kube_actors.network.cluster_network",
    "kube_actors.network.tether": "kube_actors.network.veth_link",
    "kube_actors.node.pods.numbers": "kube_actors.node.pods.metrics",
    "kube_actors.node.runtimes.abilities": "kube_actors.node.runtimes.capabilities",
    "kube_actors.node.runtimes.process.keeper": "kube_actors.node.runtimes.process.reaper",
    "kube_actors.node.runtimes.process.place": "kube_actors.node.runtimes.process.sandbox",
    "kube_actors.node.runtimes.process.place.place": "kube_actors.node.runtimes.process.sandbox.sandbox",
    "kube_actors.raft.frozen_quickly": "kube_actors.raft.fast_init",
    "kube_actors.scheduler.news": "kube_actors.scheduler.queueing_hints",
    "kube_actors.scheduler.pacing": "kube_actors.scheduler.rate_limiter",
    "kube_actors.scheduler.picture": "kube_actors.scheduler.cache",
    "kube_actors.scheduler.picture.answers": "kube_actors.scheduler.cache.equivalence",
    "kube_actors.scheduler.picture.census": "kube_actors.scheduler.cache.topology_counts",
    "kube_actors.scheduler.picture.shelves": "kube_actors.scheduler.cache.selector_index",
    "kube_actors.scheduler.plugins.around": "kube_actors.scheduler.plugins.inter_pod",
    "kube_actors.scheduler.plugins.node.answering": "kube_actors.scheduler.plugins.node.runner",
    "kube_actors.scheduler.pods.company": "kube_actors.scheduler.pods.affinity",
    "kube_actors.scheduler.pods.needs": "kube_actors.scheduler.pods.requirements",
    "kube_actors.scheduler.watching": "kube_actors.scheduler.event_handlers",
    "kube_actors.store.access": "kube_actors.store.auth",
    "kube_actors.store.access.answers": "kube_actors.store.auth.queries",
    "kube_actors.store.access.judgement": "kube_actors.store.auth.authorization",
    "kube_actors.store.collecting": "kube_actors.store.gc_pause",
    "kube_actors.store.disk.log_files": "kube_actors.store.disk.wal",
    "kube_actors.store.disk.sync_pace": "kube_actors.store.disk.sync_policy",
    "kube_actors.store.group.greetings": "kube_actors.store.group.handshake",
    "kube_actors.store.member.applying": "kube_actors.store.member.apply_loop",
    "kube_actors.store.member.leases.keeper": "kube_actors.store.member.leases.lessor",
    "kube_actors.store.member.upkeep": "kube_actors.store.member.maintenance",
    "kube_actors.store.state.steps": "kube_actors.store.state.incremental",
    "kube_actors.testing.crashing_door": "kube_actors.testing.crashing_transport",
    "kube_actors.testing.trying": "kube_actors.testing.operator_search",
    "kube_actors.testing.witness": "kube_actors.testing.recorder",
    "kube_actors.trials": "kube_actors.operators",
    "kube_actors.operators.injection": "kube_actors.operators.injector",
    "kube_actors.operators.ledger": "kube_actors.operators.observer",
    "kube_actors.operators.lives": "kube_actors.operators.supervisor",
    "kube_actors.operators.mishaps": "kube_actors.operators.injection_points",
    "kube_actors.operators.trial": "kube_actors.operators.definition",
    "kube_actors.operators.operators": "kube_actors.operators.runners",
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
    "kube_actors.simulation.cluster.users": "kube_actors.simulation.cluster.workloads",
    "kube_actors.simulation.cluster.workloads.apart": (
        "kube_actors.simulation.cluster.workloads.anti_affinity"
    ),
    "kube_actors.simulation.cluster.workloads.applying": (
        "kube_actors.simulation.cluster.workloads.server_side_apply"
    ),
    "kube_actors.simulation.cluster.workloads.claiming": (
        "kube_actors.simulation.cluster.workloads.claims"
    ),
    "kube_actors.simulation.cluster.workloads.crowd": (
        "kube_actors.simulation.cluster.workloads.range_delete"
    ),
    "kube_actors.simulation.cluster.workloads.filling": (
        "kube_actors.simulation.cluster.workloads.store_quota"
    ),
    "kube_actors.simulation.cluster.workloads.hoarding": (
        "kube_actors.simulation.cluster.workloads.resource_quota"
    ),
    "kube_actors.simulation.cluster.workloads.joining": (
        "kube_actors.simulation.cluster.workloads.node_churn"
    ),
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
    "kube_actors.simulation.store.users": "kube_actors.simulation.store.workloads",
    "kube_actors.simulation.store.workloads.told": "kube_actors.simulation.store.workloads.requests",
    "kube_actors.simulation.store.weather": "kube_actors.simulation.store.swarm",
    "kube_actors.simulation.store.world": "kube_actors.simulation.store.simulator",
    "kube_actors.simulation.surroundings": "kube_actors.simulation.harness",
    "kube_actors.simulation.surroundings.store_happenings": (
        "kube_actors.simulation.harness.store_coverage"
    ),
}
"""Modules and packages that have moved. What was below a package has moved with it. The hook is
``kube_actors._compat_finder``."""
