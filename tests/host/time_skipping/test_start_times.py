"""A process's start time in /proc agrees with its own clock, as a check of a PID file needs."""

import pytest

from tests.host.time_skipping.driver import skipped

pytestmark = pytest.mark.system

SUPERVISOR = """
import os, time
def start_s(pid):
    with open("/proc/stat") as file:
        boot_s = int(file.read().partition("btime ")[2].split()[0])
    with open(f"/proc/{pid}/stat") as file:
        return boot_s + int(file.read().rpartition(")")[2].split()[19]) / 100
time.sleep(300)
born_s, descriptors = time.time(), os.listdir("/proc/self/fd")
if not (pid := os.fork()):
    time.sleep(200)
    os._exit(0)
first_s = start_s(pid)
time.sleep(100)
print(abs(first_s - born_s) < 100, start_s(pid) == first_s)
print(os.listdir("/proc/self/fd") == descriptors)
os.wait()
"""


def test_a_process_start_time_includes_earlier_skipped_time_and_never_changes():
    lines, _ = skipped(f"subprocess.run([sys.executable, '-Sc', {SUPERVISOR!r}], check=True)")
    assert lines == ["True True", "True"]
