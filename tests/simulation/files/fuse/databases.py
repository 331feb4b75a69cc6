"""Real databases under load, whose disk loses its power again and again."""

import base64
import http.client
import json
import multiprocessing
import os
import signal
import sqlite3
import subprocess
import time
from contextlib import closing, suppress
from functools import partial
from itertools import count
from pathlib import Path
from random import Random
from typing import NamedTuple

import psutil

from kube_actors.node.runtimes.process.sandbox.launcher import kernel
from kube_actors.simulation.files import SURVIVORS
from tests.simulation.files.fuse.disks import Ext4Disk, FuseDisk
from tests.support.polling import pause
from tests.support.programs import ETCDCTL_3_5

POSTGRES = max(Path("/usr/lib/postgresql").glob("*/bin/postgres"), default=None)
LATEST_WRITES = 4
"""A loss of more writes than these is not explained by an acknowledgement just before a sync."""
_AS_NOBODY = ("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups")
_START_S_MAX = 60
KEYS_PER_WRITER = 1_000_000
_CLIENT_PORT, _PEER_PORT = 23000, 23100


class Corrupt(Exception):
    """The database does not start, or fails its own integrity check."""


class Cut(NamedTuple):
    """The outcome of one power cut."""

    acknowledged: list[int]
    lost: list[int]
    corruption: str
    undone: int
    """How many losses the disk has reported."""


def value_of(key: int) -> str:
    random = Random(key)
    return random.randbytes(random.choice((10, 100, 300, 3000))).hex()


class Sqlite:
    writers = 1

    def __init__(self, *pragmas: str) -> None:
        self._pragmas = pragmas

    def create(self, root: Path) -> None:
        self._path = root / "db"
        with closing(self.connect()) as connection:
            connection.execute("create table pairs (key integer primary key, value text)")
            connection.execute("create index by_value on pairs (substr(value, 1, 20))")

    def connect(self):
        connection = sqlite3.connect(self._path, isolation_level=None)
        for pragma in self._pragmas:
            connection.execute(f"pragma {pragma}")
        return connection

    def write(self, connection, key: int) -> None:
        connection.execute("insert into pairs values (?, ?)", (key, value_of(key)))
        if key % 40 == 39:
            connection.execute("pragma wal_checkpoint")

    def recover(self) -> dict[int, str]:
        try:
            with closing(self.connect()) as connection:
                if (found := connection.execute("pragma integrity_check").fetchall()) != [("ok",)]:
                    raise Corrupt(found)
                return dict(connection.execute("select key, value from pairs"))
        except sqlite3.DatabaseError as error:
            raise Corrupt(error) from error

    def kill(self) -> None:
        """Do nothing: the writer is the only process."""


class _Server:
    """Programs in PID namespaces of their own, so that all their processes die at once."""

    writers = 2

    def _start(self, commands: list[list], root: Path, probe, not_ready) -> None:
        log, private = root.with_name("log"), ("unshare", "--pid", "--ipc", "--fork")
        with log.open("wb") as output:
            self._processes = [
                subprocess.Popen([*private, *command], stdout=output, stderr=output)
                for command in commands
            ]
        deadline = time.monotonic() + _START_S_MAX
        while time.monotonic() < deadline:
            with suppress(not_ready):
                return probe()
            if any(process.poll() is not None for process in self._processes):
                break
            pause(0.02)
        raise Corrupt(log.read_text(errors="replace")[-2000:])

    def kill(self) -> None:
        for process in self._processes:
            while process.poll() is None:
                with suppress(psutil.NoSuchProcess):
                    for child in psutil.Process(process.pid).children():
                        child.kill()
                pause(0.005)


class Postgres(_Server):
    def __init__(self, *options: str) -> None:
        self._options = options

    def create(self, root: Path) -> None:
        self._root = root
        initdb = [*_AS_NOBODY, POSTGRES.with_name("initdb"), "-U", "test", root / "db"]
        subprocess.run(initdb, check=True, stdout=subprocess.DEVNULL, cwd="/")
        self._start_postgres()
        with self.connect() as connection:
            connection.execute("create extension amcheck")
            connection.execute("create table pairs (key bigint primary key, value text)")

    def _start_postgres(self) -> None:
        import psycopg

        command = [*_AS_NOBODY, POSTGRES, "-D", self._root / "db", "-k", "", *self._options]
        self._start([command], self._root, lambda: self.connect().close(), psycopg.OperationalError)

    def connect(self):
        import psycopg

        return psycopg.connect("host=127.0.0.1 user=test dbname=postgres", autocommit=True)

    def write(self, connection, key: int) -> None:
        connection.execute("insert into pairs values (%s, %s)", (key, value_of(key)))
        if key % 40 == 39:  # Otherwise only the log would be written.
            connection.execute("checkpoint")

    def recover(self) -> dict[int, str]:
        import psycopg

        # After a crash between the creation of this file and its sync, PostgreSQL refuses to start.
        (self._root / "db/postmaster.pid").unlink(missing_ok=True)
        self._start_postgres()
        try:
            with self.connect() as connection:
                connection.execute("select bt_index_parent_check('pairs_pkey', true, true)")
                heap = "select * from verify_heapam('pairs', check_toast => true)"
                if found := connection.execute(heap).fetchall():
                    raise Corrupt(found)
                return dict(connection.execute("select key, value from pairs").fetchall())
        except psycopg.Error as error:
            raise Corrupt(error) from error


class Etcd(_Server):
    """A cluster whose members share the disk, and so lose their power together."""

    def __init__(self, *command: str, members: int = 3) -> None:
        self._command, self._members = command, range(members)

    def create(self, root: Path) -> None:
        self._root = root
        self._start_etcd()

    def _start_etcd(self) -> None:
        def probe() -> None:
            with closing(self.connect()) as connection:
                self._call(connection, "range", key="none")

        peers = ",".join(f"{member}={_url(_PEER_PORT, member)}" for member in self._members)
        commands = [
            [
                *self._command,
                f"--name={member}",
                f"--data-dir={self._root}/{member}",
                f"--initial-cluster={peers}",
                f"--listen-client-urls={_url(_CLIENT_PORT, member)}",
                f"--advertise-client-urls={_url(_CLIENT_PORT, member)}",
                f"--listen-peer-urls={_url(_PEER_PORT, member)}",
                f"--initial-advertise-peer-urls={_url(_PEER_PORT, member)}",
            ]
            for member in self._members
        ]
        self._start(commands, self._root, probe, OSError)

    def connect(self):
        return http.client.HTTPConnection("127.0.0.1", _CLIENT_PORT, timeout=20)

    def _call(self, connection, method: str, limit: int = 0, **fields: str) -> dict:
        body = {name: base64.b64encode(text.encode()).decode() for name, text in fields.items()}
        body |= {"limit": limit} if limit else {}
        connection.request("POST", f"/v3/kv/{method}", json.dumps(body).encode())
        response = connection.getresponse()
        if response.status != 200:
            raise OSError(response.read())
        return json.load(response)

    def write(self, connection, key: int) -> None:
        put = partial(self._call, connection, "put", key=str(key), value=value_of(key))
        for _ in range(3):  # On a busy machine, an election fails a request.
            with suppress(OSError):
                put()
                return
        put()

    def recover(self) -> dict[int, str]:
        for member in self._members:  # This command runs bbolt's integrity check.
            check = [ETCDCTL_3_5, "snapshot", "status", f"{self._root}/{member}/member/snap/db"]
            if (done := subprocess.run(check, capture_output=True, check=False)).returncode:
                raise Corrupt(done.stderr.decode()[-2000:])
        self._start_etcd()
        with closing(self.connect()) as connection:
            pairs, start = [], "0"
            # In pages, because an answer may have at most 4 MiB.
            while page := self._call(connection, "range", 500, key=start, range_end=":").get("kvs"):
                pairs += page
                start = base64.b64decode(page[-1]["key"]).decode() + "\0"
        decode = base64.b64decode
        return {int(decode(pair["key"])): decode(pair["value"]).decode() for pair in pairs}


def _url(first_port: int, member: int) -> str:
    return f"http://127.0.0.1:{first_port + member}"


def write_forever(database, first_key: int, acknowledgements: int) -> None:
    connection = database.connect()
    for key in count(first_key):
        database.write(connection, key)
        os.write(acknowledgements, b"%d\n" % key)


def _load_and_cut(database, disk, number: int, random: Random) -> tuple[list[int], int]:
    """Cut the power under load, then kill. Return the acknowledged keys and the count of losses."""
    read_end, write_end = os.pipe()
    writers = [
        multiprocessing.get_context("fork").Process(
            target=write_forever, args=(database, index * KEYS_PER_WRITER, write_end)
        )
        for index in range(number * database.writers, (number + 1) * database.writers)
    ]
    for writer in writers:
        writer.start()
    os.close(write_end)
    with open(read_end, "rb") as lines:
        keys = [int(lines.readline()) for _ in range(random.randint(1, 100))]
        pause(random.uniform(0, 0.005))
        for writer in writers:  # As a node halts its pods, so that no writer outlives the power.
            os.kill(writer.pid, signal.SIGSTOP)
        undone = disk.cut_power(str(random.random()), random.choice(SURVIVORS)) or ()
        for writer in writers:
            writer.kill()
            writer.join()
        database.kill()
        return [*keys, *map(int, lines)], len(undone)


def cut_repeatedly(
    directory: Path,
    database,
    seeds: range,
    *,
    on_ext4: bool = False,
    until_damage: bool = False,
    defect: str = "",
) -> list[Cut]:
    """Cut the power once for each seed. Stop early if the database is corrupt."""
    kernel.mount("none", "/dev/shm", "tmpfs", 0)  # A killed PostgreSQL leaves its shared memory.
    disk = Ext4Disk(directory) if on_ext4 else FuseDisk(directory, defect)
    database.create(disk.root)
    disk.write_back()
    cuts, expected = [], {}
    for number, seed in enumerate(seeds):
        acknowledged, undone = _load_and_cut(database, disk, number, Random(seed))
        disk.unmount()
        disk.mount()
        try:
            stored = database.recover()
        except Corrupt as error:
            cuts.append(Cut(acknowledged, [], str(error) or "corrupt", undone))
            break
        expected |= {key: value_of(key) for key in {*acknowledged, *stored} - expected.keys()}
        lost = [key for key, value in expected.items() if stored.get(key) != value]
        cuts.append(Cut(acknowledged, lost, "", undone))
        if until_damage and len(lost) > LATEST_WRITES:
            break
        expected = stored
    database.kill()
    disk.unmount()
    return cuts
