"""Reports port conflicts on the loopback network, where all pods share the machine's ports.

A socket that is bound to 0.0.0.0 or :: also receives the traffic for every other pod's address. The
pods that it answers for get a ``PortConflict`` event. Sockets are found by polling /proc, so one
that is short-lived, or that belongs to another user, may go unnoticed.
"""
