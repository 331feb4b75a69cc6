"""Checkers of the store's invariants, which use only responses and the history.

A check waits until the history has reached its revision.
"""
