"""Rewrite a proxied server's links and redirects so that they go through the proxy. Pure.

As in kube-apiserver (``pkg/util/proxy/transport.go``), absolute paths get the proxy's path as a
prefix; relative URLs and other hosts are unchanged. Time is linear in the page size.
"""

import re
import zlib
from collections.abc import Callable, Iterator
from functools import partial

PAGE_BYTES_MAX = 1 << 20
"""A larger page, compressed or not, is passed through unchanged."""
ENCODINGS = ("", "gzip", "deflate")
_TAGS_WITH = {
    b"action": b"form",
    b"background": b"body",
    b"cite": b"blockquote del ins q",
    b"classid": b"object",
    b"codebase": b"applet object",
    b"data": b"object",
    b"formaction": b"button input",
    b"href": b"a area base link",
    b"longdesc": b"frame iframe img",
    b"manifest": b"html",
    b"poster": b"video",
    b"src": b"audio embed frame iframe img input script source video",
    b"usemap": b"img input object",
}
_LINKS = {(tag, name) for name, tags in _TAGS_WITH.items() for tag in tags.split()}
_TEXT_ENDS = {
    tag: re.compile(rb"</%b|\Z" % tag, re.IGNORECASE)
    for tag in (b"script", b"style", b"textarea", b"title")
}
# These patterns also match unclosed markup, so they never backtrack.
_MARKUP = re.compile(rb"<!--.*?(?:-->|\Z)|<([a-zA-Z][^\s/>]*+)", re.DOTALL)
_ATTRIBUTE = re.compile(
    rb"""[\s/=]*+([^\s=/>]++)(?:\s*+=\s*+(?:"([^"]*+)"?|'([^']*+)'?|([^\s>]*+)))?"""
)
_ORIGIN = re.compile(rb"(?:https?:)?//([^/]*+)")


def rewrite_url(host: bytes, prefix: bytes, url: bytes) -> bytes:
    """Rewrite a URL from the server ``host`` for a client that reaches it at ``prefix``."""
    origin = _ORIGIN.match(url)
    path = url[origin.end() :] if origin else url
    if not path.startswith(b"/") or (origin and origin[1] != host):
        return url
    return path if path.startswith(prefix) else prefix + path


def rewrite_html(host: bytes, prefix: bytes, page: bytes, encoding: str) -> bytes | None:
    """Decompress HTML in one of ``ENCODINGS`` and rewrite its links with ``rewrite_url``.

    Return None if it cannot be decompressed or the result is too large.
    """
    if encoding:
        unpacking = zlib.decompressobj(zlib.MAX_WBITS | 32)
        try:
            page = unpacking.decompress(page, PAGE_BYTES_MAX)
        except zlib.error:
            return None
        if not unpacking.eof or unpacking.unused_data:
            return None
    return b"".join(_pieces(page, partial(rewrite_url, host, prefix)))


def _pieces(page: bytes, lead: Callable[[bytes], bytes]) -> Iterator[bytes]:
    given = place = 0
    while markup := _MARKUP.search(page, place):
        place, tag = markup.end(), (markup[1] or b"").lower()
        while tag and (attribute := _ATTRIBUTE.match(page, place)):
            place, value = attribute.end(), attribute.lastindex or 1
            if value > 1 and (tag, attribute[1].lower()) in _LINKS:
                yield page[given : attribute.start(value)]
                yield lead(attribute[value])
                given = attribute.end(value)
        if tag in _TEXT_ENDS and (end := _TEXT_ENDS[tag].search(page, place)):
            place = end.start()
    yield page[given:]
