"""Runs the operator under test: a ``Command`` in real time, or a ``Program`` on virtual time.

A ``Command`` may be in any language; a ``Program`` is Python. Both find the cluster through
$KUBECONFIG, connect over HTTP, and are killed without a graceful shutdown. An ``OperatorImage`` is
a ``Command`` that runs the containers of the operator's own pod.
"""
