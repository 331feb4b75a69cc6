"""The workload of a simulated store: writers, readers, watchers and lease holders.

Each prefers its own member, so that members are compared. Responses and rejections go to the
checkers.
"""
