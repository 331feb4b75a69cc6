"""Runs a Job's pods until enough have succeeded or too many have failed.

Pod counting, completion, pod changes and the status are computed in separate modules. Two more
controllers delete finished Jobs and remove the tracking finalizer from pods whose Job is gone.
"""
