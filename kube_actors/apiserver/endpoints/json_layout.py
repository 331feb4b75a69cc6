"""Format JSON responses like kube-apiserver: a final newline, and pretty-printing. Pure.

Source: apiserver's ``negotiation.isPrettyPrint``. Large responses are never indented, because that
would block the event loop.
"""

from contextlib import suppress
from itertools import chain

import attrs
import orjson

from kube_actors.apiserver.request import (
    JSON,
    AnyAnswer,
    ApiServerResponse,
    ChunkedResponse,
    Request,
)

PLAIN_BYTES_MAX, INDENTED_BYTES_MAX = 128 * 1024, 1024 * 1024
_OF_PEOPLE = ("curl", "Wget", "Mozilla")
_TRUE = ("1", "t", "T", "true", "True", "TRUE")


def laid_out(answer: AnyAnswer, request: Request) -> AnyAnswer:
    """Return a JSON response with a final newline, or pretty-printed if the client wants that.

    That is the case with ``?pretty=true``, and by default for curl, Wget and browsers.
    """
    if answer.content_type != JSON:
        return answer
    if isinstance(answer, ChunkedResponse):
        return attrs.evolve(answer, pieces=chain(answer.pieces, (b"\n",)))
    if not isinstance(answer, ApiServerResponse) or not answer.body.endswith(b"}"):
        return answer
    body = answer.body + b"\n"
    pretty = request.query.get("pretty")
    is_read = pretty in _TRUE if pretty else request.user_agent.startswith(_OF_PEOPLE)
    if is_read and len(body) <= PLAIN_BYTES_MAX:
        # An extension API server's response may not be valid JSON.
        with suppress(orjson.JSONDecodeError, orjson.JSONEncodeError):
            indented = orjson.dumps(orjson.loads(body), option=orjson.OPT_INDENT_2)
            body = indented if len(indented) <= INDENTED_BYTES_MAX else body
    return ApiServerResponse(answer.status, body, JSON, answer.warnings, answer.headers)
