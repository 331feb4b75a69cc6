"""Dynamic resource allocation (DRA): the device inventory and the allocator.

Pure. The ``Inventory`` is updated incrementally; ``allocate`` searches one node's devices for all
claims of a pod together. Source: the API reference of resource.k8s.io/v1, and KEP-4381.
"""
