"""Runs an unmodified Python program (a guest) on the simulated machine.

A ``GuestProcess`` has an interpreter of its own, with threads and blocking calls. Its clocks,
randomness and sockets come from the simulation, so one seed gives one run.
"""

from kube_actors.simulation.processes.channel import Unsupported
from kube_actors.simulation.processes.launcher import Invocation, find_interpreter, parse_invocation
from kube_actors.simulation.processes.process import GuestProcess, Hooks
from kube_actors.simulation.processes.socket_table import call_socket, open_socket, socket_state

__all__ = [
    "GuestProcess",
    "Hooks",
    "Invocation",
    "parse_invocation",
    "find_interpreter",
    "Unsupported",
    "call_socket",
    "open_socket",
    "socket_state",
]
