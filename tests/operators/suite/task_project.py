"""An operator with dependents, and its pytest suite. $FLAW chooses what is wrong with either.

A task is a ConfigMap, and its step a Secret that it owns. A task is finished once its step is done.
"""

import json
import os
import threading
import time
from contextlib import suppress

import pytest
from project import BROKEN, api, send

FLAW = os.environ.get("FLAW", "")
reconciling = threading.Lock()


def annotate(path, **annotations):
    return api("PATCH", path, {"metadata": {"annotations": annotations}})


def annotations_of(path):
    return (api("GET", path) or {}).get("metadata", {}).get("annotations") or {}


def start_step(name, owner):
    metadata = {"name": name, "ownerReferences": [owner | {"blockOwnerDeletion": True}]}
    api("POST", "secrets", {"metadata": metadata | {"annotations": {"state": "running"}}})
    annotate(f"configmaps/{name}", state="running")


def reconcile(name):
    if not (task := api("GET", f"configmaps/{name}")):
        return
    path, step_path, metadata = f"configmaps/{name}", f"secrets/{name}", task["metadata"]
    state, step = metadata["annotations"]["state"], api("GET", step_path)
    owner = {"apiVersion": "v1", "kind": "ConfigMap", "name": name, "uid": metadata["uid"]}
    if state == "again":
        api("DELETE", step_path)
        if FLAW == "assumes-gone":
            start_step(name, owner)
        elif not api("GET", step_path):
            annotate(path, state="open")
    elif not step:
        is_started = state != "open" and FLAW in ("creates-once", "assumes-gone")
        if state != "finished" and not is_started:
            start_step(name, owner)
    elif step["metadata"]["annotations"]["state"] == "done":
        is_own = step["metadata"]["ownerReferences"][0]["uid"] == owner["uid"]
        if state != "finished" and (is_own or FLAW == "ignores-uid"):
            annotate(path, state="finished")


def follow(collection):
    while True:
        with suppress(*BROKEN), send("GET", f"{collection}watch=1") as events:
            for event in map(json.loads, events):
                with reconciling:
                    reconcile(event["object"]["metadata"].get("name"))
        time.sleep(0.5)


@pytest.fixture(scope="session", autouse=True)
def operator():
    for collection in ("configmaps?labelSelector=task&", "secrets?"):
        threading.Thread(target=follow, args=(collection,), daemon=True).start()
    time.sleep(1)


def wait_for(path, state):
    for _ in range(40):
        time.sleep(0.25)
        if annotations_of(path).get("state") == state:
            return
    pytest.fail(f"{path} is never {state}")


def start_task(name):
    metadata = {"name": name, "labels": {"task": ""}, "annotations": {"state": "open"}}
    send("POST", "configmaps", {"metadata": metadata}).close()  # It does not wait for the body.
    wait_for(f"secrets/{name}", "running")
    if FLAW == "hasty-test":
        assert annotations_of(f"configmaps/{name}")["state"] == "running"
    wait_for(f"configmaps/{name}", "running")


def finish_task(name):
    annotate(f"secrets/{name}", state="done")
    wait_for(f"configmaps/{name}", "finished")


@pytest.mark.parametrize("name", ["a", "b", "c", "d", "e", "f"])
def test_finish(name):
    start_task(name)
    finish_task(name)


def test_run_again():
    start_task("again")
    finish_task("again")
    annotate("configmaps/again", state="again")
    wait_for("secrets/again", "running")


def test_delete():
    start_task("deleted")
    api("DELETE", "configmaps/deleted")
    wait_for("secrets/deleted", None)
