"""Scenarios generated from one example object and its CRD, and the search over them.

The scenarios are prefixes of the user's steps, deletions, a valid change of each field (by the
schema and its CEL rules), and unsatisfiable values that are rolled back. Each scenario must reach
the same state as creating its final objects directly, and is then run with faults like any other
scenario. Drift scenarios delete or edit an object that the operator must then repair. The runs that
differ most from earlier runs come first, so a short time budget is spent on new cases.
"""
