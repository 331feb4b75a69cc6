"""The catalogue entries that ``chaos run`` derives from Dockerfiles."""

from pathlib import Path

import pytest
import yaml

from kube_actors.cli.pod_programs.suggestions import Suggester
from kube_actors.cli.pod_programs.usage import Usage
from kube_actors.node.images import Stage, parse_images, read_dockerfile
from kube_actors.serialization import Malformed


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("# nothing\nCMD a", None),
        ("FROM a\nENV A='$B'", Stage("a", env={"A": "$B"})),
        (
            "FROM a\nARG X=1\n" + r'ENV A=\$X B="\${X}$X" C=\\$X',
            Stage("a", env={"A": "$X", "B": "${X}1", "C": "\\1"}),
        ),
        (
            'FROM a AS one\nSHELL ["bash", "-ec"]\nARG X=1\nFROM one\nCMD b\nENV A=$X',
            Stage("a", command=["bash", "-ec", "b"], env={"A": "1"}),
        ),
        (
            'FROM a\nSHELL ["bash", "-c"]\nARG X=1\nFROM b\nENTRYPOINT c\nENV A=$X',
            Stage("b", entrypoint=["/bin/sh", "-c", "c"], env={"A": ""}),
        ),
        (
            "FROM a\nRUN echo \"a <<x\" 'b <<y' $((1<<z)) <<-'E'\nEXPOSE 1\nE\nUSER 2",
            Stage("a", user="2", has_steps=True),
        ),
        ("from a\ncmd b \\\n  # why\n\n  c\\", Stage("a", command=["/bin/sh", "-c", "b   c"])),
        ('# escape=`\nFROM a\nCMD ["b", `\n "c\\\\"]', Stage("a", command=["b", "c\\"])),
        (
            'ARG V=3\nFROM --platform=x p:$V\nARG V\nENV A="b c" D=${V}${N:-x}\nENV E f g',
            Stage("p:3", env={"A": "b c", "D": "3x", "E": "f g"}),
        ),
        (
            "FROM a AS one\nWORKDIR /w\nCMD x\nFROM b\nUSER 1\nFROM one\nWORKDIR v\nENTRYPOINT []",
            Stage("a", working_dir="/w/v"),
        ),
        (
            "FROM a\nRUN <<EOF\nUSER no\nEOF\nEXPOSE 80/tcp\nCOPY --from=b /x /y\n"
            'COPY --chown=1 ["a b", "/c"]\nADD ./d /e http://f g\nCOPY\nENV A="',
            Stage(
                "a",
                env={"A": '"'},
                ports={80},
                copies=[("a b", "/c"), ("d", "/g/"), ("e", "/g/")],
                origins=[("a b", "/c"), ("d", "/g/"), ("e", "/g/")],
                built=["/y"],
                has_steps=True,
            ),
        ),
    ],
)
def test_a_dockerfile_is_read_as_a_build_reads_it(text: str, expected: Stage | None) -> None:
    assert read_dockerfile(text) == expected


FILES = {
    ".git/HEAD": "",
    "deploy/app.yaml": "",
    "shop/src/app.py": "",
    "shop/Dockerfile": 'FROM python:3\nWORKDIR /app\nCOPY src .\nRUN x\nENTRYPOINT ["gunicorn"]',
    "site/public/index.html": "",
    "site/site.conf": "",
    "docker/Dockerfile.web-ui": "FROM nginx:1\nCOPY site/public /usr/share/nginx/html\n"
    "COPY site/*.conf /etc/nginx/conf.d/\nSTOPSIGNAL 2\nUSER nginx",
    "services/third/main.js": "",
    "services/third/Dockerfile": "FROM node\nCOPY main.js /srv/\nCOPY . /srv\nENV PATH=/x A=1\n"
    'EXPOSE 3000\nUSER node\nCMD ["node", "/srv/main.js"]',
}
ENTRIES = """
example.com/shop: {python: ../shop/src, entrypoint: [gunicorn], workingDir: /app}
acme/webui:
  base: nginx:1
  directories:
    /usr/share/nginx/html: ../site/public
    /etc/nginx/conf.d/site.conf: ../site/site.conf
  user: nginx
  stopSignal: SIGINT
api: {directories: {/srv: ../services/third}, arguments: [node, /srv/main.js], env: {A: "1"}}
bitnami/postgresql: {base: postgres}
other: [PROGRAM, ARGUMENT]
"""


def test_each_image_gets_a_valid_entry_from_its_own_dockerfile(tmp_path: Path) -> None:
    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text, "utf-16", newline="\r\n")
    expected, deploy = yaml.safe_load(ENTRIES), tmp_path / "deploy"
    usages = [
        Usage(f"{name}:1", "unknown", ports=frozenset([3000] * (name == "api")))
        for name in expected
    ]
    lines = list(map(Suggester([deploy / "app.yaml"], deploy, usages), usages))
    assert (pasted := yaml.safe_load("\n".join(lines))) == expected
    assert lines[0].endswith(
        "Dockerfile; first install on this machine what the Dockerfile's RUN steps install"
    )
    assert parse_images(pasted, deploy)["acme/webui"].base == "nginx:1"


def test_a_base_must_be_a_stock_server(tmp_path: Path) -> None:
    with pytest.raises(Malformed, match=r"expected one of memcached, nginx, .* got 'mysql'"):
        parse_images({"db": {"base": "mysql"}}, tmp_path)
