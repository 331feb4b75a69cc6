"""Takes orders: FastAPI, with one file per order on a claim. It has two of the bugs."""

import os
import uuid
from contextlib import suppress
from pathlib import Path

import requests
from fastapi import FastAPI, HTTPException

BUGS = os.environ.get("BUGS", "").split(",")
DATA = Path("/data")
app = FastAPI()


def charge(order_id, cents):
    for _ in range(3):
        # A request that timed out may have been served, so each attempt needs the same key.
        key = str(uuid.uuid4()) if "retry" in BUGS else order_id
        with suppress(requests.RequestException):
            return requests.post(
                "http://bank/charges",
                json={"id": order_id, "cents": cents},
                headers={"Idempotency-Key": key},
                timeout=2,
            ).raise_for_status()
    raise HTTPException(503, "the bank does not answer")


def sync(path):
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


@app.put("/orders/{order_id}")
def place(order_id: uuid.UUID, cents: int):
    charge(str(order_id), cents)
    path = DATA / str(order_id)
    path.write_text(str(cents))
    if "fsync" not in BUGS:  # Only these make the file and its name survive a power cut.
        sync(path)
        sync(DATA)


@app.get("/orders")
def list_orders():
    return {path.name: path.read_text() for path in DATA.iterdir()}
