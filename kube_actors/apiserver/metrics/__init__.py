"""The apiserver's Prometheus metrics for API and store requests, with kube-apiserver's names.

A request costs one lookup and a few additions. ``MEANINGS`` has the HELP text of every metric,
including those recorded elsewhere.
"""
