"""Answers are kept by what they are about, in bounded room."""

from kube_actors.proxy.dns.response_cache import QUESTIONS_MAX, ResponseCache


def test_only_what_depends_on_the_object_is_forgotten() -> None:
    answers = ResponseCache(lambda: 0.0)
    for name, about in ((b"web", "default/web"), (b"db", "default/db"), (b"ptr", "")):
        answers.keep(b"##" + name, b"##is " + name, about)
    answers.forget("default/web")
    assert [answers.find(b"12" + name) for name in (b"web", b"db", b"ptr")] == [
        None,
        b"12is db",
        None,
    ]


def test_a_flood_of_names_takes_no_more_than_its_room() -> None:
    answers = ResponseCache(lambda: 0.0)
    for number in range(QUESTIONS_MAX * 2):
        answers.keep(f"##{number}".encode(), b"##no", f"default/{number % 7}")
    assert len(answers) <= QUESTIONS_MAX
    assert answers.find(f"##{QUESTIONS_MAX * 2 - 1}".encode()) == b"##no"
    for about in range(7):
        answers.forget(f"default/{about}")
    assert len(answers) == 0
