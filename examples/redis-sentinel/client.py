"""Takes the primary's word for each write, as most clients do."""

from redis import Sentinel

primary = Sentinel([("redis", 26379)]).master_for("main")


def write(value):
    primary.rpush("log", value)


def read():
    return primary.lrange("log", 0, -1)
