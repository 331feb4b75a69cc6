"""Conditional requests for the OpenAPI documents, which are large and seldom change.

As in kube-openapi's handlers, a document's ``ETag`` is a hash of its body, so all masters agree on
it. ``If-None-Match`` is compared weakly (RFC 9110, section 13.1.2).
"""

import hashlib

import attrs

from kube_actors.apiserver.request import ApiServerResponse, Request


def conditional(request: Request, response: ApiServerResponse) -> ApiServerResponse:
    """Add an ``ETag`` to a 200 response, and make it a 304 if the client already has that body."""
    if response.status != 200:
        return response
    tag = f'"{hashlib.sha256(response.body).hexdigest().upper()}"'
    headers = (*response.headers, ("etag", tag), ("vary", "Accept"))
    known = {
        each.strip().removeprefix(b"W/")
        for name, value in request.headers
        if name == b"if-none-match"
        for each in value.split(b",")
    }
    if known & {tag.encode(), b"*"}:
        return attrs.evolve(response, status=304, body=b"", headers=headers)
    return attrs.evolve(response, headers=headers)
