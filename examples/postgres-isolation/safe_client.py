"""The same client at REPEATABLE READ, which is PostgreSQL's name for snapshot isolation."""

from client import database, setup, transact
from psycopg import IsolationLevel

__all__ = ["setup", "transact"]

database.isolation_level = IsolationLevel.REPEATABLE_READ
