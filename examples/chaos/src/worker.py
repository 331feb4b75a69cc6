"""Leader election with a Lease. With --own-clock, it trusts no other machine's timestamp."""

import json
import socket
import ssl
import sys
import time
from datetime import UTC, datetime
from pathlib import Path
from urllib.request import Request, urlopen

ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
LEASE = "https://kubernetes.default/apis/coordination.k8s.io/v1/namespaces/default/leases/worker"
TLS = ssl.create_default_context(cafile=ACCOUNT / "ca.crt")
last_seen = {"renewTime": None, "at": 0.0}


def call(method, body=None):
    token = (ACCOUNT / "token").read_text(encoding="utf-8")
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
    request = Request(LEASE, body and json.dumps(body).encode(), headers, method=method)
    with urlopen(request, timeout=3, context=TLS) as response:
        return json.load(response)


def age_s(renewed):
    if "--own-clock" not in sys.argv:
        return time.time() - datetime.fromisoformat(renewed).timestamp()
    if last_seen["renewTime"] != renewed:
        last_seen.update(renewTime=renewed, at=time.monotonic())
    return time.monotonic() - last_seen["at"]


while True:
    try:
        lease, name = call("GET"), socket.gethostname()
        spec = lease["spec"]
        is_mine = spec.get("holderIdentity", name) == name
        if is_mine or age_s(spec["renewTime"]) > spec["leaseDurationSeconds"]:
            spec.update(holderIdentity=name, renewTime=f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%S.%fZ}")
            call("PUT", lease)
            print("leading")
    except OSError as error:
        print("will try again:", error)
    time.sleep(2)
