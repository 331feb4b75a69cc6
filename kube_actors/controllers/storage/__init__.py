"""Storage controllers: volume binding, attach/detach, ephemeral volumes and in-use protection.

Admission adds a protection finalizer; ``protection`` removes it once the object is unused.
"""
