"""A shop: the web server accepts orders, and a Celery worker ships each of them once."""

import os
import time
from pathlib import Path

import psycopg
import redis
from celery import Celery, signals
from flask import Flask, request

# Fix 1: PostgreSQL empties an UNLOGGED table after a crash, so these are ordinary tables.
SCHEMA = """
CREATE TABLE IF NOT EXISTS orders (id text PRIMARY KEY, queued timestamptz DEFAULT now());
CREATE TABLE IF NOT EXISTS shipments (order_id text PRIMARY KEY);
"""
OVERDUE = """
UPDATE orders SET queued = now()
WHERE queued < now() - interval '30 s' AND id NOT IN (SELECT order_id FROM shipments)
RETURNING id
"""
TIMEOUTS = {"socket_timeout": 2, "socket_connect_timeout": 2}

statistics = redis.Redis.from_url(os.environ["REDIS_URL"], **TIMEOUTS)
queue = Celery("orders", broker=os.environ["REDIS_URL"])
queue.conf.update(
    broker_transport_options={**TIMEOUTS, "max_retries": 0},
    broker_connection_max_retries=None,
    task_publish_retry=False,
    task_time_limit=60,
    worker_enable_remote_control=False,
    beat_schedule={"tick": {"task": "orders.tick", "schedule": 10}},
)
connections: dict[int, psycopg.Connection] = {}


def sql(query: str, *values: str) -> psycopg.Cursor:
    """Run a statement in its own transaction, on this process's connection."""
    pid = os.getpid()
    if pid not in connections or connections[pid].closed:
        url = os.environ["DATABASE_URL"]
        connections[pid] = psycopg.connect(url, autocommit=True, connect_timeout=2)
    return connections[pid].execute(query, values or None)


def create_app() -> Flask:
    sql(SCHEMA).connection.close()
    app = Flask("orders")

    @app.post("/orders")
    def order() -> tuple[str, int]:
        order_id = request.get_json()["id"]
        sql("INSERT INTO orders (id) VALUES (%s)", order_id)
        ship.delay(order_id)
        return "accepted\n", 202

    @app.get("/shipments")
    def shipments() -> list[str]:
        return [order_id for (order_id,) in sql("SELECT order_id FROM shipments")]

    @app.errorhandler(psycopg.OperationalError)
    @app.errorhandler(ship.OperationalError)
    def unavailable(error: Exception) -> tuple[str, int]:
        app.logger.error("%s", error)
        return "try again later\n", 503

    return app


@queue.task
def ship(order_id: str) -> None:
    if sql("SELECT 1 FROM shipments WHERE order_id = %s", order_id).rowcount:
        return
    time.sleep(1.5)  # Stands for packing the parcel.
    while True:
        try:
            # Fix 2: a retry repeats this statement, so it must be idempotent.
            sql("INSERT INTO shipments VALUES (%s) ON CONFLICT DO NOTHING", order_id)
            statistics.set("last-shipment", order_id)
            return
        except (psycopg.OperationalError, redis.RedisError) as error:
            print(f"retrying {order_id}: {error}")
            time.sleep(5)


@queue.task
def tick() -> None:
    """Queue overdue orders again. As a task, this also lets an idle worker's probe pass."""
    # Fix 3: Celery acknowledges a task before it runs, so a worker that dies takes it along.
    # task_acks_late is not enough: Redis can also hand a task to a worker that has just died.
    for (order_id,) in sql(OVERDUE).fetchall():
        ship.delay(order_id)


@signals.task_prerun.connect
def record_progress(**_: object) -> None:
    # The probe must never read a file that is still empty.
    written = Path(f"/tmp/task-{os.getpid()}")
    written.write_text(str(int(time.time())))
    written.replace("/tmp/last-task")
