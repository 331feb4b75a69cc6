"""Raft's campaigns in the protocol simulator: its clients, checkers, fault patterns and mutants.

``RaftSimulation`` drives a ``SimulatedGroup`` from a seed and a ``SwarmConfig``; a ``RaftScenario``
generates that and the faults. Importing this package registers the built-in scenarios. Subclass
``SimulatedMember`` to simulate a faulty caller of ``Raft``.
"""
