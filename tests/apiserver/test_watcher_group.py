"""Watchers that share a buffer hear what each would have heard from one of its own."""

from hypothesis import given, settings
from hypothesis import strategies as st

from kube_actors.apiserver.cache.change import BOOKMARK, SERVED, Bookmark, Form
from kube_actors.apiserver.cache.selection import Selection
from kube_actors.apiserver.cache.watcher_group import Listener, News, WatcherGroup
from tests.support.property_examples import examples


class Alone:
    """A listener, with the buffer that it would have by itself."""

    def __init__(self, audience: WatcherGroup) -> None:
        self.audience, self.ended, self.asleep = audience, False, True
        self.buffer: list[News] = []
        audience.join(self)

    def wake(self) -> None:
        self.asleep = False

    def end(self) -> None:
        self.ended = True
        assert self.audience.leave(self) == self.buffer


STEPS = st.tuples(
    st.sampled_from(["join", "end", "take", "take", *["offer"] * 4]), st.integers(0, 9)
)


@settings(max_examples=examples(25))
@given(st.lists(STEPS, min_size=20, max_size=100), st.integers(1, 6), st.integers(1, 6))
def test_each_hears_all_in_order_and_only_who_is_too_far_behind_is_ended(
    steps: list[tuple[str, int]], buffer_max: int, fitting: int
) -> None:
    bytes_max = fitting * Bookmark.size
    audience = WatcherGroup(Selection(), bookmarks=True, buffer_max=buffer_max, bytes_max=bytes_max)
    listeners, behind_max = [Alone(audience)], min(buffer_max, fitting + 1)
    for revision, (step, number) in enumerate(steps, 1):
        if step == "join" or not listeners:
            listeners.append(Alone(audience))
        one = listeners[number % len(listeners)]
        if step == "end":
            one.end()
        elif step == "take":
            count = 1 + number % 3
            assert audience.take(one, count) == one.buffer[:count]
            del one.buffer[:count]
            one.asleep = not one.buffer
        elif step == "offer":
            bookmark, woken = Bookmark("v1", "Pod", revision), dict[Listener, None]()
            audience.offer_bookmark(bookmark, woken)
            for listener in woken:
                listener.wake()
            for each in listeners:
                assert each.ended == (len(each.buffer) == behind_max)
                assert not each.asleep
                each.buffer.append((BOOKMARK, bookmark))
        listeners = [each for each in listeners if not each.ended]
        assert len(audience) == len(listeners)


def test_events_are_shared_within_a_form_alone() -> None:
    audience = WatcherGroup(Selection(), bookmarks=True, buffer_max=9, bytes_max=999)
    first, second, third, _ = (Alone(audience) for _ in range(4))
    audience.offer_bookmark(Bookmark("v1", "Pod", 7), {})
    events = audience.encode(audience.take(first, 9), SERVED)
    assert audience.encode(audience.take(second, 9), SERVED) is events
    (other,) = audience.encode(audience.take(third, 9), Form("other", lambda *_: b"other"))
    assert other.object == b"other"
