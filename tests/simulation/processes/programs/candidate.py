"""Leader election as the official client's documentation shows it."""

import logging
import time
import uuid

from kubernetes import config
from kubernetes.leaderelection import electionconfig, leaderelection
from kubernetes.leaderelection.resourcelock.leaselock import LeaseLock

config.load_incluster_config()
election = electionconfig.Config(
    LeaseLock("election", "default", uuid.uuid4()),
    lease_duration=12,
    renew_deadline=8,
    retry_period=3,
    onstarted_leading=lambda: logging.warning("I lead at %s", time.time()),
    onstopped_leading=None,
)
while True:
    leaderelection.LeaderElection(election).run()
