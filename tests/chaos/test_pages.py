"""What the load learns about a site's pages before the faults, and when a page has recovered."""

import anyio
import pytest

from kube_actors.chaos.plan import Page
from kube_actors.chaos.record import RESET, TIMED_OUT
from kube_actors.chaos.run import exchange
from kube_actors.chaos.run.dialer import REAL, Backend
from kube_actors.chaos.run.endpoints import Route
from kube_actors.chaos.run.targets import Target
from kube_actors.chaos.run.visits import Answer, Visitor
from kube_actors.chaos.run.workloads.slow_visits import SlowVisits

pytestmark = [pytest.mark.anyio, pytest.mark.virtual_time]
BACKEND = Backend("pod/default/web-0", "uid", "node/a", "10.0.0.7", 80, "main", None, REAL)
HEALTH = {"httpGet": {"port": 80, "path": "/health"}}
REJECTION = "400 No\r\nContent-Type: text/html\r\n\r\n"
LOOP = "302 Found\r\nLocation: /\r\n"


class Site:
    """A dialer and its connection. ``respond`` gives a status, a response, or a list of steps.

    A step is text to send, or the seconds to wait.
    """

    def __init__(self, respond):
        self._respond, self.requests = respond, []

    async def visit(self, probe=HEALTH, host="", paths=()):
        pod = {"spec": {"containers": [{"readinessProbe": probe}]}}
        return await Visitor(self, "service/default/web").explore({BACKEND: pod}, host, paths, 4)

    async def send(self, destination, talk=None, timeout_s=2):
        if isinstance(destination, bytes):
            return self._accept(*destination.decode().strip().split("\r\n"))
        with anyio.move_on_after(timeout_s):
            try:
                return await talk(self) if talk else ""
            except anyio.EndOfStream:
                return RESET
        return TIMED_OUT

    def _accept(self, line, *headers):
        path, headers = line.split()[1], dict(each.split(": ") for each in headers)
        self.requests.append((path, headers))
        steps = self._respond(path, headers)
        steps = f"{steps} Any\r\n\r\npage" if isinstance(steps, int) else steps
        self._steps = ["HTTP/1.1 ", *([steps] if isinstance(steps, str) else steps)]

    async def receive(self):
        while self._steps:
            if isinstance(step := self._steps.pop(0), str):
                return step.encode()
            await anyio.sleep(step)
        raise anyio.EndOfStream


@pytest.mark.parametrize(
    ("responses", "probe", "failure"),
    [
        ({"/": 500}, HEALTH, "got status 500 for /"),
        ({"/": 400}, HEALTH, "got status 400 for /"),
        ({"/": [99]}, HEALTH, "timed out for /"),
        ({"/": f"{LOOP}\r\n"}, HEALTH, "were redirected in a loop for /"),
        ({"/": "200 OK\r\nContent-Length: 9\r\n\r\n"}, HEALTH, "got an incomplete response for /"),
        ({"/": 404}, {}, ""),
        ({"/": "400 No\r\nContent-Type: text/html\r\n\r\n"}, HEALTH, ""),
        ({"/": "400 No\r\nContent-Type: application/json\r\n\r\n"}, HEALTH, ""),
        ({"/": "400 No\r\nSec-WebSocket-Version: 13\r\n\r\n"}, HEALTH, ""),
        ({"/": 404, "/shop": 503}, HEALTH, "got status 503 for /shop"),
        ({"/": 404}, HEALTH, ""),
        ({"/": 401}, {}, ""),
        ({"/": 501}, {}, ""),
        ({"/": 401, "/shop": 404}, {}, ""),
        ({"/": 500, "/shop": 200}, HEALTH, ""),
        ({"/": 500, "/shop": 404}, HEALTH, ""),
        ({"/": f"{LOOP}Set-Cookie: a=b\r\n\r\n"}, HEALTH, ""),
        ({"/": ["200 OK\r\n\r\nevent", 99]}, HEALTH, ""),
    ],
)
async def test_a_site_is_unusable_only_if_no_visitor_can_have_got_a_page(responses, probe, failure):
    site = Site(lambda path, _: responses.get(path, 200))
    visit = await site.visit(probe, paths=[path for path in responses if path != "/"])
    assert visit.failure == failure


@pytest.mark.parametrize(("host", "failure"), [("", ""), ("shop.test", "got status 400 for /")])
async def test_a_site_may_reject_the_name_of_its_service_but_not_that_of_its_ingress(host, failure):
    site = Site(lambda _, headers: 200 if headers["Host"] == "10.0.0.7:80" else REJECTION)
    visit = await site.visit(host=host)
    assert (visit.failure, visit.pages[1].usual_statuses) == (failure, {200})


async def test_a_probes_path_gets_the_kubelets_headers_and_other_pages_a_visitors():
    site = Site(lambda *_: 200)
    await site.visit(host="shop.test")
    common = {"Accept": "*/*", "Connection": "close"}
    assert dict(site.requests) == {
        "/": {"Host": "shop.test", "User-Agent": "kube-actors", **common},
        "/health": {"Host": "10.0.0.7:80", "User-Agent": "kube-probe/1.37", **common},
    }


@pytest.mark.parametrize(("host", "name"), [("shop.test:8443", "shop.test"), ("a..b", "web")])
async def test_the_server_name_of_tls_follows_the_host_header(host, name, monkeypatch):
    names = []

    async def wrap(stream, hostname, **_):
        names.append(hostname)
        return stream

    monkeypatch.setattr(exchange.TLSStream, "wrap", wrap)
    visitor = Visitor(Site(lambda *_: 200), "service/default/web")
    await visitor.get(BACKEND, Page("/", (("host", host),)), True)
    assert names == [name]


@pytest.mark.parametrize(
    ("delays_s", "timeout_s"), [([0.1], 2), ([2.4], 5), ([6, 0.1], 2), ([2.4, 2.4, 3.9, 2.4], 8)]
)
async def test_a_timeout_follows_the_healthy_latency_and_the_probe(delays_s, timeout_s):
    left = iter(delays_s)
    site = Site(
        lambda path, _: [next(left, delays_s[-1]), "200 OK\r\n\r\n"] if path == "/" else 200
    )
    visit = await site.visit(HEALTH | {"timeoutSeconds": 7})
    assert [page.timeout_s for page in visit.pages] == [timeout_s, 7]


async def test_requests_to_a_slow_pod_share_a_success_but_no_failure_that_began_before_them():
    shared, results, reasons = SlowVisits(), [], ["", TIMED_OUT, ""]

    async def visit():
        await anyio.sleep(2.5)
        return reasons.pop(0)

    async def request():
        results.append(await shared.share("pod", visit))

    async with anyio.create_task_group() as tasks:
        for _ in range(6):
            tasks.start_soon(request)
            await anyio.sleep(1)
    assert (results, reasons) == (["", "", "", TIMED_OUT, "", ""], [])


async def test_a_body_without_a_length_is_read_to_its_end():
    visitor = Visitor(Site(lambda *_: ["200 OK\r\n\r\nhalf", 99]), "service/default/web")
    assert (await visitor.get(BACKEND, Page("/"), False)).reason == TIMED_OUT


@pytest.mark.parametrize(
    ("usual", "history", "is_lost"),
    [
        (200, "a200 fault a429", True),
        (200, "a200 fault a429 a200 a429", False),
        (200, "a200 a429 fault a429", False),
        (200, "a200 fault a429 b200", True),
        (200, "a200 fault a404 b200", True),
        (200, "a200 fault c404 b200", False),
        (200, "a200 fault a200-empty", True),
        (302, "a302 fault a404", True),
        (401, "a401 fault a401", False),
    ],
)
async def test_a_page_has_recovered_once_each_current_pod_gives_its_earlier_response(
    usual, history, is_lost
):
    page = Page("/", usual_statuses=frozenset({usual}), usual_path="/", has_body=True)
    target = Target(Route((), backends=tuple(BACKEND._replace(uid=uid) for uid in "ab")))
    disturbed_s = None
    for word in history.split():
        await anyio.sleep(1)
        if word == "fault":
            disturbed_s = anyio.current_time()
        else:
            answer = Answer("", int(word[1:4]), "/", word.endswith("empty"))
            target.compare(page, answer, word[0], disturbed_s)
    assert bool(target.lost_page) == is_lost
