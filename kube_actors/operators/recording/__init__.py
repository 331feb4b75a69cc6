"""Records what a client does to an operator, and saves that as a scenario file."""

from kube_actors.operators.recording.scenario import Recording, record_scenario

__all__ = ["Recording", "record_scenario"]
