"""Runs a plan on a cluster, under load and faults, and records what happens.

An ``Installation`` lasts as long as its cluster. Each experiment on it gets a new ``FaultRun`` with
new workloads, so no state is reset between runs. A run waits for the application to be healthy for
as long as the plan allows, and stops at the first problem that makes it impossible to continue.
Judging and reporting the result are left to ``judge`` and ``report``.
"""
