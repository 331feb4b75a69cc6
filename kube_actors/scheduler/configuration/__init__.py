"""Parser for ``KubeSchedulerConfiguration`` (``kubescheduler.config.k8s.io/v1``).

Parsing is strict: an unsupported setting, plugin or argument is rejected with its field path, never
ignored. A setting at kube-scheduler's default counts as omitted, so the output of ``kube-scheduler
--write-config-to`` is accepted.
"""
