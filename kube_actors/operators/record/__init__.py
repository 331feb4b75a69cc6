"""The record of a run: its requests, changes and other events, and the operator's output.

``run`` writes the record, and ``plan``, ``judge`` and ``report`` read it. Everything here is pure,
and the values of Secrets are redacted.
"""
