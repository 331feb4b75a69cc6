"""kube-scheduler's default filter and score plugins, one per file.

``node`` has the plugins that read a single node, ``volumes`` the volume plugins, ``inter_pod`` the
inter-pod plugins, and ``profile`` their configuration. They are pure: they read the snapshot and
return a filter failure or a score.
"""
