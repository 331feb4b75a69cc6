"""The payment provider: Flask with threads, and SQLite on a claim. It has no bug."""

import sqlite3
from contextlib import closing, contextmanager

from antithesis.assertions import always, sometimes
from flask import Flask, abort, request

app = Flask(__name__)
BALANCE = "SELECT (SELECT total(cents) FROM charges) - (SELECT total(cents) FROM payouts)"


@contextmanager
def transaction():
    with closing(sqlite3.connect("/data/bank.db")) as db, db:
        db.execute("BEGIN IMMEDIATE")
        yield db


with transaction() as setup:
    setup.execute("CREATE TABLE IF NOT EXISTS charges (key PRIMARY KEY, order_id, cents)")
    setup.execute("CREATE TABLE IF NOT EXISTS payouts (cents)")
    setup.execute("CREATE TABLE IF NOT EXISTS fence AS SELECT 0 AS token")


def check_fence(db):
    """Refuse a request whose fencing token is older than one that the bank has seen."""
    if (token := request.args.get("token", type=int)) is not None:
        updated = db.execute("UPDATE fence SET token = ? WHERE token <= ?", (token, token))
        sometimes(not updated.rowcount, "a former leader is fenced off", {})
        if not updated.rowcount:
            abort(409)


@app.post("/charges")
def charge():
    key, order = request.headers["Idempotency-Key"], request.json
    with transaction() as db:
        row = (key, order["id"], order["cents"])
        inserted = db.execute("INSERT OR IGNORE INTO charges VALUES (?, ?, ?)", row)
        charges = db.execute("SELECT key FROM charges WHERE order_id = ?", [order["id"]]).fetchall()
    sometimes(not inserted.rowcount, "a repeated charge is ignored", {})
    always(len(charges) == 1, "an order is charged once", {"order": order["id"]})
    return {}


@app.get("/balance")
def balance():
    with transaction() as db:
        check_fence(db)
        return {"cents": db.execute(BALANCE).fetchone()[0]}


@app.post("/payouts")
def pay_out():
    with transaction() as db:
        check_fence(db)
        db.execute("INSERT INTO payouts VALUES (?)", [request.json["cents"]])
        (left,) = db.execute(BALANCE).fetchone()
    always(left >= 0, "the account is never overdrawn", {"cents": left})
    return {}
