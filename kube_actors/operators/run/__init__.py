"""Executes one run: drives a fresh cluster, the operator and its faults, and records events.

A run does not know how runs are compared. The search gives it a ``Judge``, which the run asks only
whether to stop waiting for the operator. A run takes the test's steps, unless it is given another
``Workload``.
"""
