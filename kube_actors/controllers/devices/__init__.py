"""ResourceClaim controllers for Dynamic Resource Allocation (DRA): creation and deallocation.

The scheduler allocates the devices. Source: ``pkg/controller/resourceclaim``.
"""
