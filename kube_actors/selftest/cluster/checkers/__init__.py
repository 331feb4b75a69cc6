"""Checkers of a cluster's invariants, during the run and after the faults have stopped.

Most read only the store's history. They report violations and never raise them.
"""
