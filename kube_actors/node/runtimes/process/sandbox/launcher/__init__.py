"""Starts containers in namespaces of their own: a small program beside the node's process.

The kernel makes a user namespace only for a process with one thread, and forking a large process is
slow. So this one, which imports next to nothing, forks in the node's place: what it forks is the
node's child (``CLONE_PARENT``), builds the container's root around itself, waits at its gate and
becomes the container's program. A program beside that one joins its namespaces instead.

It has a mount namespace of its own, from which those of containers are copied; volumes in memory
are mounted there, so that all containers of a pod find the same one. No mount is ever made in the
machine's own namespace: with the last process the kernel takes all of them away.

It runs without the packages above this one; ``launching`` is its other end.
"""
