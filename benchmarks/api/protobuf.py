"""What a pod costs in protobuf beside JSON: read and written as Go's clients ask for it.

The object is that of ``api_schema.py``. JSON is what everything here is made of, so protobuf is
always its cost on top. ``--json`` gives one line for comparison over time, ``--smoke`` a size that
only shows it works.
"""

import argparse
import sys
from collections.abc import Sequence

import orjson

from benchmarks.api.schema import microseconds, milliseconds, pod
from benchmarks.harness.report import Row, publish
from kube_actors.apiserver import protobuf


def measure(*, smoke: bool) -> Sequence[Row]:
    tree = pod()
    text = orjson.dumps(tree)
    first_ms = milliseconds(lambda: protobuf.encode(tree))
    binary = protobuf.encode(tree)
    assert protobuf.decode(binary) == tree

    return [
        Row("size in JSON", len(text), "B"),
        Row("size in protobuf", len(binary), "B"),
        Row("the first body, which loads the library", first_ms, "ms"),
        Row("write JSON", microseconds(lambda: orjson.dumps(tree), smoke=smoke), "µs"),
        Row("write protobuf", microseconds(lambda: protobuf.encode(tree), smoke=smoke), "µs"),
        Row("read JSON", microseconds(lambda: orjson.loads(text), smoke=smoke), "µs"),
        Row("read protobuf", microseconds(lambda: protobuf.decode(binary), smoke=smoke), "µs"),
    ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--smoke", action="store_true", help="a size that only shows it works")
    parser.add_argument("--json", action="store_true", help="one line for comparison over time")
    options = parser.parse_args()
    workload = "one pod with two containers, fastest of 7 rounds"
    publish("api_protobuf", workload, measure(smoke=options.smoke), as_json=options.json)


if __name__ == "__main__":
    sys.exit(main())
