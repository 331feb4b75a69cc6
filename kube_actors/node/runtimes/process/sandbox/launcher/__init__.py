"""Launcher: a small helper process that starts containers in new Linux namespaces.

The kernel creates a user namespace only for a single-threaded process, and forking a large process
is slow. So the launcher, which imports almost nothing, forks on the node's behalf. Each new process
is a child of the node (``CLONE_PARENT``); it builds the container's root, waits to be released, and
execs the program. An exec command joins the container's namespaces instead.

The launcher has its own mount namespace, from which the containers' are copied. In-memory volumes
are mounted there, so that all containers of a pod share them. Nothing is mounted in the host's
namespace, so the kernel removes all mounts when the last process exits.

The launcher does not import its parent packages; ``launching`` is its client.
"""
