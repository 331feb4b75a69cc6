"""The workloads of a chaos run: what uses the application while faults are injected.

Each workload is created for one run, and keeps only that run's observations. What must outlast the
run, such as a client's processes, belongs to the ``Installation``. A new kind of workload is a
subclass of ``Workload``, and an entry in the list of ``FaultRun``.
"""
