"""How each of our output formats begins, in this release and in earlier ones.

A second run replaces a file that matches, and no other. A change to the start of a format adds an
alternative here; ``tests/test_outputs.py`` writes each format over itself.
"""

from kube_actors.serialization.output_files import FileKind

PAGE = FileKind(
    "a report of kube-actors",
    rb'<!doctype html>\s*<html lang="en">\s*(<head>\s*)?<meta charset="utf-8">'
    rb'(<title>Chaos run<|\s*<meta name="viewport"[^>]*>\s*<meta name="color-scheme"[^>]*>'
    rb"""(?(1)\s*<meta http-equiv="Content-Security-Policy" content="default-src 'none';))""",
)
JUNIT = FileKind(
    "a JUnit report of kube-actors",
    rb'<\?xml version="1.0" encoding="utf-8"\?>\s+'
    rb'<testsuite name="[^"]*" tests="\d+" failures="\d+" errors="\d+" skipped="\d+"( /)?>',
)
PERFETTO = FileKind(
    "a Perfetto trace of kube-actors",
    rb'\{"traceEvents":\[\{"ph":"M","name":"process_name","pid":1,"tid":0,'
    rb'"args":\{"name":"([^"\\]|\\.)*seed [^" ]+"\}\}',
)
SCHEDULE = FileKind(
    "a fault schedule that kube-actors wrote",
    rb'\{"format": \d+, "faults": \[\r?\n|\{"schedule": 1\}|\{"at_s": [^\n]*"verb": ',
)
CAMPAIGN = FileKind("a campaign's summary", rb'\{\s+"digest": "\w*",\s+"runs": ')
REQUESTS = FileKind("a list of requests", rb'\{(?=[^\n]*"at_?[sS]":)(?=[^\n]*"verb":)')
LAB_TRACE = FileKind("a trace of the lab", rb'\{\s*"version": \d+,\s*"protocol": ')
RESULTS_CSV = FileKind("an experiment's results as CSV", rb"([^\n]*,)?seeds,violations\b")
RESULTS_JSON = FileKind(
    "an experiment's results as JSON", rb'\{\s+"format": \d+,\s+"title": [^\n]*\s+"seeds": '
)
PLOT = FileKind(
    "a plot by matplotlib",
    rb'<\?xml.*<g id="figure_1">|\x89PNG.*Software\0Matplotlib|%PDF-1.\d\n%\xac\xdc \xab\xba',
)
RUN_LOGS = FileKind("the logs of a chaos run", rb"# The logs of a chaos run: ")
RUN_RECORD = FileKind("the record of a chaos run", rb"\x1f\x8b\x08\x08.{6}kube-actors-record")
REPRODUCER = FileKind("a reproducer of lost data", rb"\x1f\x8b\x08\x08.{6}kube-actors-reproducer")
RUN_HISTORY = FileKind(
    "the history of a chaos run", rb"\{:index 0, :time -?\d+, :process \d+, :type :invoke, :f "
)
LOG_DIGESTS = FileKind("a list of logs", rb"# The logs that kube-actors wrote")
AUDIT_LOG = FileKind("an audit log", rb'.*"auditID"')
