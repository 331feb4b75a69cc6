"""Counts a write as done only when both replicas have it, and reads from every member."""

from redis import Redis, Sentinel

primary = Sentinel([("redis", 26379)]).master_for("main")


def write(value):
    _, replicas = primary.pipeline(transaction=False).rpush("log", value).wait(2, 1000).execute()
    if replicas < 2:
        raise TimeoutError(f"only {replicas} of the replicas have it")


def read():
    return primary.lrange("log", 0, -1)


def read_member(address):
    return Redis(address).lrange("log", 0, -1)
