"""A lock, a queue and a counter in a single Redis, or in the primary that Sentinel names."""

import os

from redis import Redis, Sentinel
from redis.backoff import NoBackoff
from redis.retry import Retry

RELEASE = "if redis.call('get', KEYS[1]) == ARGV[1] then redis.call('del', KEYS[1]) end"
SETTLE = "10s"

options = {"retry": Retry(NoBackoff(), 0), "socket_timeout": 3}
server = Redis("redis", **options)
if os.environ.get("REDIS_FAILS_OVER"):
    server = Sentinel([("redis", 26379)]).master_for("main", **options)


def acquire(key, token):
    return server.set(f"lock/{key}", token, nx=True)


def release(key, token):
    server.eval(RELEASE, 1, f"lock/{key}", token)


def enqueue(value):
    server.rpush("queue", value)


def dequeue():
    return server.lpop("queue")


def generate():
    return server.incr("counter")
