"""Lease expiry (etcd's lessor): the leader tracks lease deadlines and proposes revocations.

A member uses ``Lessor``; the deadline heap ``Expiry`` is internal to it. The leases themselves
are part of the replicated state.
"""
