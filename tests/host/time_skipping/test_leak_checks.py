"""A program built with AddressSanitizer ends as in real time, with or without a leak."""

import subprocess

import pytest

from tests.host.time_skipping.driver import skipped
from tests.support.programs import find_program

SOURCE = """
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>
static void *keep(void *unused) { void *volatile kept = malloc(9); sleep(9999); return kept; }
static void *leak(void *unused) { void *volatile lost = malloc(77); return lost = NULL; }
int main(int count, char **words) {
    pthread_t thread;
    pthread_create(&thread, NULL, keep, NULL);
    if (count > 2) pthread_create(&thread, NULL, leak, NULL), pthread_join(thread, NULL);
    return sleep(atoi(words[1]));
}
"""
SCRIPT = """
for more in ([], ["leak"]):
    done = subprocess.run([{program!r}, {seconds!r}, *more], capture_output=True, text=True)
    print(done.returncode, done.stderr.strip().rpartition("\\n")[2])
"""


@pytest.mark.system("gcc")
def test_leak_sanitizer_reports_the_same_leaks_with_time_skipping_as_in_real_time(tmp_path, capsys):
    program = str(tmp_path / "program")
    build = [find_program("gcc"), "-fsanitize=address", "-xc", "-", "-o", program, "-pthread"]
    subprocess.run(build, input=SOURCE, text=True, check=True)
    exec(SCRIPT.format(program=program, seconds="0"))
    expected = capsys.readouterr().out.splitlines()
    lines, status = skipped(SCRIPT.format(program=program, seconds="1000"))
    assert expected[0] == "0 "
    assert "77 byte(s) leaked" in expected[1]
    assert lines == expected
    assert status.skipped_s > 1900
