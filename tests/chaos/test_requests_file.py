"""The file of ``--requests`` is read strictly."""

import pytest

from kube_actors.chaos import Probe, read_requests
from kube_actors.serialization import InputError

WRITE, READ = "url: http://web/a, body: $VALUE", "url: http://web/a"


def read(tmp_path, text):
    (tmp_path / "requests.yaml").write_text(text, encoding="utf-8")
    return read_requests(tmp_path / "requests.yaml", "shop")


def test_every_field_of_a_requests_file_is_parsed(tmp_path):
    requests = read(
        tmp_path,
        """
        write:
          url: http://web.front.svc.cluster.local:8080/a?b=c
          method: put
          headers: {Host: shop.example}
          body: {id: $VALUE}
          status: [303]
        read: {url: "http://db", method: POST, body: "key=$VALUE", occurrences: 2}
        settle: 1m30s
        watch: 3
        """,
    )
    write = requests.write
    assert (write.target, write.method) == (Probe("front", "web", 8080, "/a?b=c"), "PUT")
    assert (write.body, write.headers["content-type"]) == ('{"id": "$VALUE"}', "application/json")
    assert (write.headers["host"], requests.acknowledgements) == ("shop.example", (303,))
    assert (requests.read.target, requests.read.has_value) == (Probe("shop", "db", 80, "/"), True)
    assert (requests.occurrences, requests.settle_s, requests.watch_s) == (2, 90, 3)


@pytest.mark.parametrize(
    ("write", "read_", "more", "message"),
    [
        (READ, READ, "", r"line 1: write: put \$VALUE"),
        (WRITE, "url: https://web/a", "", "line 2: read.url: expected http://SERVICE"),
        (WRITE, "url: http://www.example.com/", "", "read.url: expected"),
        (WRITE, "url: http://web:70000", "", "read.url: expected"),
        (WRITE, "url: http://web/a b", "", "percent-encoded"),
        (WRITE, "uri: http://web", "", 'line 2: .*unknown field "uri"'),
        (WRITE, f"{READ}, method: HEAD", "", "no body"),
        (WRITE, f"{READ}, method: GET /", "", "expected an HTTP method"),
        (WRITE, f"{READ}, body: 7", "", "read.body: expected a string"),
        (WRITE, f"{READ}, occurrences: 0", "", "at least 1"),
        (f"{WRITE}, status: [500]", READ, "", "write.status: expected codes"),
        (f"{WRITE}, status: []", READ, "", "write.status: expected codes"),
        (WRITE + ', headers: {A: "b\\nC: d"}', READ, "", "write.headers.A: .*one line"),
        (WRITE + ', headers: {Content-Length: "1"}', READ, "", "remove this header"),
        (WRITE, READ, "settle: soon", "line 3: settle: expected a number or a duration"),
        (WRITE, READ, "watch: -1s", "line 3: watch: expected a duration"),
    ],
)
def test_an_error_in_a_requests_file_names_the_line_and_the_field(
    write, read_, more, message, tmp_path
):
    with pytest.raises(InputError, match=message):
        read(tmp_path, f"write: {{{write}}}\nread: {{{read_}}}\n{more}")


@pytest.mark.parametrize("text", ["", "[]", f"write: {{{WRITE}}}"])
def test_a_requests_file_must_define_a_write_and_a_read(text, tmp_path):
    with pytest.raises(InputError, match="read"):
        read(tmp_path, text)


def test_a_requests_file_accepts_a_single_status_code_and_a_value_placeholder_in_braces(tmp_path):
    text = """
    write: {url: "http://web/${VALUE}", status: 201, body: "${VALUE}x", headers: {a: "${VALUE}"}}
    read: {url: "http://web/"}
    """
    write = (requests := read(tmp_path, text)).write
    assert requests.acknowledgements == (201,)
    assert (write.target.path, write.body, write.headers["a"]) == ("/$VALUE", "$VALUEx", "$VALUE")
