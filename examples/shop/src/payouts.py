"""Pays out the shop's balance. Only the replica that holds a Lease works. It has one bug."""

import os
import socket
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path

import requests

BUGS = os.environ.get("BUGS", "").split(",")
ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
LEASE = "https://kubernetes.default/apis/coordination.k8s.io/v1/namespaces/default/leases/payouts"


def call(method, url, **options):
    response = requests.request(method, url, timeout=3, **options)
    response.raise_for_status()
    return response.json()


def hold_lease():
    """Take or renew the Lease. Return a number that grows each time, or None for a standby."""
    token = (ACCOUNT / "token").read_text()
    login = {"headers": {"Authorization": f"Bearer {token}"}, "verify": str(ACCOUNT / "ca.crt")}
    lease, name, now = call("GET", LEASE, **login), socket.gethostname(), datetime.now(UTC)
    spec = lease["spec"]
    if spec.get("holderIdentity", name) != name:
        duration = timedelta(seconds=spec["leaseDurationSeconds"])
        if now < datetime.fromisoformat(spec["renewTime"]) + duration:
            return None
    spec.update(holderIdentity=name, renewTime=f"{now:%Y-%m-%dT%H:%M:%S.%fZ}")
    return int(call("PUT", LEASE, json=lease, **login)["metadata"]["resourceVersion"])


def pay_out(token):
    # The Lease may pass to another replica at any line below. Only the bank can notice in time.
    fence = {} if "fencing" in BUGS else {"token": token}
    balance = call("GET", "http://bank/balance", params=fence)
    time.sleep(3)  # It prepares the statement.
    call("POST", "http://bank/payouts", params=fence, json=balance)


while True:
    try:
        if token := hold_lease():
            pay_out(token)
    except requests.RequestException as error:
        print("will try again:", type(error).__name__)
    time.sleep(3)
