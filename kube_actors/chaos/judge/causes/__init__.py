"""Finds the root cause of each outage or other harm in a run, from the recorded events. Pure.

A causal chain leads from the faults, through the pods that they took out of service, to the failed
requests. The shape of the chain decides the cause. If the chain is incomplete, only the evidence is
reported.
"""
