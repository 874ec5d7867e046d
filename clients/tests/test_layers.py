"""A file of a library imports only from its own layer and those below it, and not in a cycle."""

import graphlib
import re
from pathlib import Path

from cluster import ROOT

#: From the bottom up.
PYTHON = {
    "basics": "arguments errors json routes threads loop handoff signals headroom pace cleanups",
    "wire": "addresses celery_urls credentials requests responses connection http leader nodes",
    "transport": "slots probes retries transport bulks lanes direct direct_io direct_lanes cluster",
    "calls": "attempts grants calls many leases guard websocket",
    "services": "values loads locks images downloads queues jobs outcomes deliveries"
    " tracing exchanges order workers messages subscriptions rooms chat_calls badges live_inbox",
    "interface": "client watches schedules sources blocking blocking_chat blocking_values async"
    " async_chat async_handlers async_worker async_values init main",
    "adapters": "adapters django_aliases django_values django windows limits",
}
CELERY = {
    "basics": "errors names tls process waits workflows namespace settings messages prefetch"
    " priorities declarations testing",
    "cluster": "publications bindings revocations replies held consumers results chords",
    "interface": "routing channel worker broker backend init",
}
JAVASCRIPT = {
    "basics": "json arguments errors routes time platform pace bytes",
    "wire": "request responses bulk messages streams slots browser node node-socket",
    "transport": "token leader nodes headroom batcher client",
    "calls": "call many lease channel unclaimed grants loads acks entries",
    "services": "values watches lock images downloads jobs failures delivery worker"
    " subscription feed signals inbox chat room-list room",
    "interface": "parley index",
}


def check(layers: dict[str, str], imports: dict[str, set[str]]) -> None:
    level = {name: index for index, names in enumerate(layers.values()) for name in names.split()}
    assert imports.keys() == level.keys()
    edges = [(name, used) for name in imports for used in imports[name]]
    assert edges and [(name, used) for name, used in edges if level[used] > level[name]] == []
    graphlib.TopologicalSorter(imports).prepare()


def test_the_python_library_has_layers() -> None:
    def imports(file: Path) -> set[str]:
        lines = re.findall(r"from \.(?: import (\([^)]*|.*)|(\w+))", file.read_text())
        return set(re.findall(r"\b_([a-z]\w*)", " ".join(map("".join, lines))))

    for layers, package in [(PYTHON, "parley"), (CELERY, "parley/celery")]:
        files = (ROOT / "clients/python" / package).glob("*.py")
        check(layers, {file.stem.strip("_"): imports(file) for file in files})


def test_the_javascript_library_has_layers() -> None:
    def imports(file: Path) -> set[str]:
        """A dot follows the `import()` of a type in a comment."""
        return set(re.findall(r'"\./([\w-]+)\.js"(?!\)\.)', file.read_text()))

    files = (ROOT / "clients/javascript").glob("*.js")
    check(JAVASCRIPT, {file.stem: imports(file) for file in files})
