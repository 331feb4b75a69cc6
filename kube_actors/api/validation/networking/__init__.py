"""Validation of Services, Ingresses, NetworkPolicies and their addresses.

Messages are those of ``pkg/apis/core``, ``networking`` and ``discovery``. Allocation and routing,
not validation, check whether an address is free or a backend exists.
"""
