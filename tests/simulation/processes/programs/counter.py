"""Flask with threads, counting visits in SQLite."""

import sqlite3
from contextlib import closing

from flask import Flask

app = Flask(__name__)


@app.post("/")
def visit():
    with closing(sqlite3.connect("/data/visits.db")) as db, db:
        db.execute("CREATE TABLE IF NOT EXISTS visits (at DEFAULT CURRENT_TIMESTAMP)")
        return f"count {db.execute('INSERT INTO visits DEFAULT VALUES').lastrowid}"
