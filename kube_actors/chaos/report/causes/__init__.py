"""Describes the root cause of each outage or other harm, and suggests a fix. Pure.

Nothing here decides on a cause. For a harm without a known cause, only the evidence is described.
"""
