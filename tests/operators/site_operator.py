"""An operator that starts a server for each ConfigMap with a label, and initializes it over HTTP.

Unless $MENDED is set, it notes that the server is initialized before it is.
"""

import json
import os
import re
import ssl
import time
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import Request, urlopen

CONFIG = Path(os.environ.get("KUBECONFIG", os.devnull)).read_text()


def api(path, body=None):
    server, token = (re.search(rf"{key}: (\S+)", CONFIG)[1] for key in ("server", "token"))
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
    url = f"{server}/api/v1/namespaces/default/{path}"
    request = Request(url, body and json.dumps(body).encode(), headers)
    return urlopen(request, context=ssl._create_unverified_context())


def create(resource, name, owner, **content):
    """Return False if the object exists."""
    reference = {key: owner["metadata"][key] for key in ("name", "uid")}
    owners = [{"apiVersion": "v1", "kind": "ConfigMap", **reference}]
    metadata = {"name": name, "labels": {"app": "site"}, "ownerReferences": owners}
    try:
        api(resource, {"metadata": metadata, **content}).close()
    except HTTPError as error:
        if error.code != 409:
            raise
        return False
    return True


def ask(path):
    while True:
        try:
            return urlopen(f"http://site/cgi-bin/{path}", timeout=5).read().decode().strip()
        except OSError:
            time.sleep(1)


def reconcile(site):
    if image := site["data"].get("image"):
        container = {"name": "server", "image": image}
        spec = {"containers": [container], "terminationGracePeriodSeconds": 1}
        create("pods", "site", site, spec=spec)
        create(
            "services", "site", site, spec={"selector": {"app": "site"}, "ports": [{"port": 80}]}
        )
    if create("configmaps", "initialized", site) or os.environ.get("MENDED"):
        ask("init")
    create("configmaps", "report", site, data={"state": ask("state")})


if __name__ == "__main__":
    while True:
        for event in map(json.loads, api("configmaps?watch=1&labelSelector=site")):
            if event["type"] == "ADDED":
                reconcile(event["object"])
