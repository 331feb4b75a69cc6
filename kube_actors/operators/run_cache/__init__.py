"""Caches fault-free runs and a search's progress between commands, until an input changes.

A run with faults is never taken from the cache: the saved progress only decides which of those runs
come first. Entries are JSON, so reading an entry runs no code. An entry that cannot be read or
written is ignored.
"""
