"""Old names and their replacements. A target is ``module`` or ``module:name``."""

from typing import Final

NAMES: Final = {
    "kube_actors.controllers:run_controller": "kube_actors._compat.controllers:run_controller",
    "kube_actors.etcd:tls_context": "kube_actors._compat.etcd:tls_context",
    "kube_actors.raft:replication": "kube_actors.raft.rules.replication",
    "kube_actors.scheduler:NodeInfo": "kube_actors.scheduler.picture.node:NodeInfo",
    "kube_actors.scheduler:PodInfo": "kube_actors.scheduler.pods.pod:PodInfo",
}
"""Names that a package exported. Its hook is ``old_names``."""

ATTRIBUTES: Final = {
    "Actor.system": "runtime",
    "ActorSystem.inhabit": "run_incarnation",
    "ActorSystem.supervisor_of": "kube_actors._compat.actor:supervisor_of",
    "ActorSystem.supervisors": "kube_actors._compat.actor:supervisors",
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
}
"""Modules and packages that have moved. What was below a package has moved with it. The hook is
``kube_actors._compat_finder``."""
