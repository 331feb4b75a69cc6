"""List pagination: read a whole list in pages, like client-go's ``tools/pager``."""

from collections.abc import Awaitable, Callable

from kube_actors.api import Object, StatusError

PAGE_SIZE = 500


def with_item_types(listed: Object) -> Object:
    """Add kind and apiVersion to a list's items: kube-apiserver omits them for built-in kinds."""
    items = listed["items"] = listed.get("items") or []
    if items and "kind" not in items[0]:
        kind, version = str(listed.get("kind", "")).removesuffix("List"), listed.get("apiVersion")
        for item in items:
            item["kind"], item["apiVersion"] = kind, version
    return listed


async def list_pages(page: Callable[[int, str], Awaitable[Object]], page_size: int) -> Object:
    """Fetch all pages of a paginated list, and return them as one consistent list.

    The function ``page(limit, continue_token)`` fetches one page. If the continue token expires
    (410), the whole list is fetched again without pagination.
    """
    listed = await page(page_size, "")
    while token := (listed.get("metadata") or {}).get("continue"):
        try:
            following = await page(page_size, token)
        except StatusError as error:
            if error.code != 410:
                raise
            return await page(0, "")
        listed["items"] += following["items"]
        listed["metadata"] = following.get("metadata")
    return listed
