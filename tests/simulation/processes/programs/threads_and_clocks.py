"""Observes locks, threads and clocks. Nothing that it sees depends on the machine's speed."""

import _queue
import _thread
import pickle
import threading
import time


def outcome(function, *args):
    try:
        return function(*args)
    except Exception as error:
        return type(error).__name__


def observe():
    lock, items = threading.Lock(), _queue.SimpleQueue()
    condition = threading.Condition()

    def notify():
        with lock, condition:
            condition.notify()

    thread = threading.Thread(target=notify)
    yield outcome(thread.join), outcome(threading.current_thread().join)
    yield isinstance(lock, _thread.LockType), outcome(pickle.dumps, lock)
    with condition, condition:
        with lock:
            thread.start()
            yield lock.acquire(False), lock.acquire(timeout=0.001), outcome(lock.acquire, False, 1)
            yield thread.join(0.001), thread.is_alive(), outcome(thread.start)
        yield condition.wait()
    yield thread.join(), thread.is_alive(), outcome(lock.release)
    yield outcome(items.get, True, 0.001)
    threading.Timer(0.001, items.put, ["late"]).start()
    yield items.get()
    yield [outcome(time.sleep, seconds) for seconds in (0, -1, float("nan"), "1")]
    yield outcome(time.clock_gettime, 999)
    yield abs(time.clock_gettime(time.CLOCK_TAI) - time.time()) < 1000
    yield abs(time.clock_gettime(time.CLOCK_PROCESS_CPUTIME_ID) - time.process_time()) < 1000


if __name__ == "__main__":
    print([*observe()])
