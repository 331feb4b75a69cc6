"""A web UI for stepping through a protocol's run, one message or timeout at a time.

``StepperServer`` listens on the loopback interface only, and every request for data or for a step
must carry the secret token from its URL. The page can only drive the ``Stepper``: it reads and
writes no files.
"""

from kube_actors.lab.stepper_ui.server import StepperServer

__all__ = ["StepperServer"]
