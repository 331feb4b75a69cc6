"""Who is tried next."""

from typing import Any

from attrs import frozen

from kube_actors.scheduler import QueueTimes, SchedulingFailure, SchedulingQueue, project_pod


def pod(name: str, priority: int = 0, **extra: Any) -> Any:
    return project_pod(
        {
            "metadata": {"name": name, "namespace": "d", "uid": name},
            "spec": {"priority": priority, **extra},
        }
    )


def reject(queue: SchedulingQueue, name: str, now_s: float, equivalence_key: str = "") -> None:
    queue.failed(name, now_s, SchedulingFailure(pod(name), equivalence_key or name))


@frozen
class Helps:
    """News that helps whom it names, or everybody."""

    name: str = ""

    def affects_plugins(self, plugins: frozenset[str]) -> bool:
        return True

    def may_make_schedulable(self, rejection: SchedulingFailure) -> bool:
        return self.name in ("", rejection.pod.name)


def test_priority_first_then_arrival() -> None:
    queue = SchedulingQueue()
    for position, each in enumerate([pod("a"), pod("b", 10), pod("c")]):
        queue.add(each, float(position))
    popped = [queue.pop(9.0), queue.pop(9.0), queue.pop(9.0)]
    assert [p.name for p in popped if p] == ["b", "a", "c"]
    assert queue.pop(9.0) is None


def test_a_misfit_waits_for_news_and_news_respects_its_backoff() -> None:
    queue = SchedulingQueue(QueueTimes(initial_backoff_s=1.0, max_backoff_s=10.0))
    queue.add(pod("a"), 0.0)
    assert queue.pop(0.0)
    reject(queue, "a", 0.0)
    assert queue.pop(100.0) is None
    queue.wake(Helps())
    assert queue.pop(0.9) is None
    assert queue.next_s() == 1.0
    assert queue.pop(1.0) is not None


def test_backoff_doubles_to_its_limit() -> None:
    queue = SchedulingQueue(QueueTimes(initial_backoff_s=1.0, max_backoff_s=10.0))
    queue.add(pod("a"), 0.0)
    waits, now = [], 0.0
    for _ in range(6):
        assert queue.pop(now)
        queue.failed("a", now)
        ready = queue.next_s()
        assert ready is not None
        waits.append(ready - now)
        now = ready
    assert waits == [1.0, 2.0, 4.0, 8.0, 10.0, 10.0]


def test_news_that_came_while_a_pod_was_tried_is_not_lost() -> None:
    queue = SchedulingQueue()
    queue.add(pod("a"), 0.0)
    assert queue.pop(0.0)
    queue.wake(Helps())
    reject(queue, "a", 0.0)
    assert queue.pop(1.0) is not None


def test_an_unschedulable_pod_is_tried_again_after_the_flush() -> None:
    queue = SchedulingQueue()
    queue.add(pod("a"), 0.0)
    assert queue.pop(0.0)
    reject(queue, "a", 0.0)
    assert queue.pop(299.0) is None
    assert queue.next_s() == 300.0
    assert queue.pop(300.0) is not None


def test_a_removed_pod_is_never_popped() -> None:
    queue = SchedulingQueue()
    queue.add(pod("a"), 0.0)
    queue.remove("a")
    assert queue.pop(1.0) is None
    assert len(queue) == 0


def test_a_gated_pod_waits_outside_until_its_gates_are_gone() -> None:
    queue = SchedulingQueue()
    queue.add(pod("a", schedulingGates=[{"name": "wait"}]), 0.0)
    assert queue.pop(1.0) is None
    queue.add(pod("a"), 2.0)
    assert queue.pop(2.0) is not None


def test_our_own_status_write_does_not_wake_an_unschedulable_pod() -> None:
    queue = SchedulingQueue()
    queue.add(pod("a"), 0.0)
    assert queue.pop(0.0)
    reject(queue, "a", 0.0)
    queue.add(pod("a"), 5.0)
    assert queue.pop(50.0) is None
    queue.add(pod("a", nodeSelector={"x": "y"}), 51.0)
    assert queue.pop(51.0) is not None


def test_news_that_helps_nobody_wakes_nobody() -> None:
    queue = SchedulingQueue()
    queue.add(pod("a"), 0.0)
    assert queue.pop(0.0)
    queue.wake(Helps("nobody"))
    reject(queue, "a", 0.0)
    queue.wake(Helps("b"))
    assert queue.pop(100.0) is None
    queue.wake(Helps("a"))
    assert queue.pop(100.0) is not None


def equivalence_key(count: int) -> SchedulingQueue:
    """A queue with pods that were all refused alike."""
    queue = SchedulingQueue()
    for name in map(str, range(count)):
        queue.add(pod(name), 0.0)
    for _ in range(count):
        tried = queue.pop(0.0)
        assert tried
        reject(queue, tried.name, 0.0, "alike")
    return queue


def test_of_pods_that_are_refused_alike_one_is_tried_for_all() -> None:
    queue = equivalence_key(5)
    queue.wake(Helps())
    first = queue.pop(10.0)
    assert first
    assert first.name == "0"
    assert queue.pop(10.0) is None
    reject(queue, "0", 10.0, "alike")
    assert queue.pop(100.0) is None


def test_once_one_has_found_a_node_the_next_alike_is_tried() -> None:
    queue = equivalence_key(3)
    queue.wake(Helps())
    for name in ("0", "1", "2"):
        tried = queue.pop(10.0)
        assert tried
        assert tried.name == name
        assert queue.pop(10.0) is None
        queue.placed(name)
    assert queue.pop(10.0) is None


def test_one_that_is_refused_for_another_reason_does_not_answer_for_the_others() -> None:
    queue = equivalence_key(2)
    queue.wake(Helps())
    assert queue.pop(10.0)
    reject(queue, "0", 10.0, "not alike")
    tried = queue.pop(10.0)
    assert tried
    assert tried.name == "1"


def test_a_pod_that_goes_while_it_is_tried_for_others_leaves_them_their_turn() -> None:
    queue = equivalence_key(2)
    queue.wake(Helps())
    assert queue.pop(10.0)
    queue.remove("0")
    tried = queue.pop(10.0)
    assert tried
    assert tried.name == "1"


def test_hints_are_dropped_after_a_successful_attempt() -> None:
    queue = SchedulingQueue()
    queue.add(pod("a"), 0.0)
    assert queue.pop(0.0)
    queue.wake(Helps())
    queue.remove("a")
    assert not queue._in_flight_hints
