"""Each shell command in the documents and in the console is run, here or by another test.

A new command is run verbatim, against the nodes of `make up`, and must succeed. If it needs
preparation or cannot be run here, add a rule to documents.toml.
"""

import itertools
import re
import shlex
import subprocess
from collections.abc import Iterator

import pytest
from browsers import launch
from checkout import Checkout, Shell
from documents import CONSOLE, PAGES, RULES, Command, blocks, commands, inline_code
from playwright.sync_api import expect

from cluster import PROGRAMS, ROOT, until

pytestmark = pytest.mark.long

#: A field of a JSON object with its value, also in a transcript that leaves parts out.
FIELD = re.compile(r'"(\w+)":\s*(?:"([^"]*)"|([\w.]*))')
TUTORIAL = "docs/Tutorial.md"
PYTHON_GUIDES = [
    "Cache",
    "Chat",
    "Clients",
    "Django",
    "Libraries",
    "Locks",
    "Moderation",
    "Queues",
    "Sources",
    "WebSocket",
]


@pytest.fixture(scope="module")
def checkout(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Checkout]:
    checkout = Checkout(tmp_path_factory.mktemp("checkout"))
    yield checkout
    checkout.make("down")


@pytest.mark.parametrize("page", [page for page in PAGES if page != TUTORIAL])
def test_the_commands_of_a_page_succeed(page: str, checkout: Checkout) -> None:
    wanted = [command for command in commands(page) if command.is_run]
    if not wanted:
        return
    checkout.start()
    # A transcript passes tokens and receipts on to later commands. The real ones differ.
    real_values: dict[tuple[str, str], str] = {}
    with Shell(checkout) as shell:
        for command in wanted:
            text = command.text
            for (name, shown), real in real_values.items():
                text = text.replace(f"{name}={shown}", f"{name}={real}")
                text = text.replace(f'"{name}": "{shown}"', f'"{name}": "{real}"')
            printed = fields(run(command, text, shell, checkout))
            for name, shown in fields(command.output).items():
                assert name in printed, f"{command.text}\nprints no field {name}"
                if shown:
                    real_values[name, shown] = printed[name]


@pytest.mark.parametrize("name", PYTHON_GUIDES)
def test_the_python_examples_of_a_guide_print_what_it_shows(name: str, checkout: Checkout) -> None:
    """The examples form one program. Those that never end run beside it, and must not fail."""
    program, expected, endless = "", "", []
    [page] = [page for page in PAGES if page.endswith(f"/{name}.md")]
    pairs = itertools.pairwise([*blocks(page), ("", "", "")])
    for (_, language, text), (_, next_language, next_text) in pairs:
        if language == "python" and "# until Ctrl-C" in text:
            endless.append(text)
        elif language == "python":
            program += text
            expected += next_text if next_language == "text" else ""
    assert program
    checkout.start()
    python = "PYTHONPATH=clients/python python3 -c"
    with Shell(checkout) as shell:
        pids = [shell.run(f"{python} {shlex.quote(text)} >/dev/null & echo $!") for text in endless]
        assert shell.run(f"{python} {shlex.quote(program)}") == expected
        for pid in pids:
            shell.run(f"kill {pid}")


def test_the_javascript_example_prints_what_the_guide_shows(checkout: Checkout) -> None:
    pairs = itertools.pairwise(blocks("docs/building/Clients.md"))
    [(program, expected)] = [(code[2], output[2]) for code, output in pairs if code[1] == "js"]
    checkout.start()
    with Shell(checkout) as shell:
        assert shell.run(f"node --input-type=module -e {shlex.quote(program)}") == expected


def test_the_application_of_the_tutorial_works(checkout: Checkout) -> None:
    *setup, list_dead_letters = commands(TUTORIAL)
    # Other pages revoke the same users, so this needs a new cluster.
    checkout.make("down")
    checkout.start()
    with Shell(checkout) as shell, launch() as browser:
        for command in setup:
            run(command, command.text, shell, checkout)
        ann, ben = browser.new_page(), browser.new_page()
        for page, user in [(ann, "ann"), (ben, "ben")]:
            page.goto(checkout.localize(f"http://localhost:8091/?user={user}"))
            page.wait_for_function("document.getElementById('count').onclick !== null")
        ann.fill("#guest", "ben")
        # The page can send only when it has opened the room, which empties this element.
        ann.evaluate("document.getElementById('messages').append('no room')")
        ann.click("#invite")
        expect(ann.locator("#messages")).to_be_empty()
        ann.fill("#text", "Tea at four?")
        ann.click("#send")
        ben.get_by_text("ann and ben (1)").click()
        expect(ben.locator("#inbox")).to_contain_text("ann and ben (0)")
        shell.run("kill -9 $(cat .parley/node1/pid)")
        ann.click("#count")
        for page in (ann, ben):
            expect(page.locator("p")).to_have_text(["ann: Tea at four?", "bot: 3 words"])
        ann.fill("#text", "")
        ann.click("#count")
        until(lambda: "nothing to count" in shell.run(list_dead_letters.text), "the dead letter")


def fields(text: str) -> dict[str, str]:
    return {name: string or other for name, string, other in FIELD.findall(text)}


def run(command: Command, text: str, shell: Shell, checkout: Checkout) -> str:
    ready = ""
    for rule in command.rules:
        for name, start in rule.files.items():
            [source] = [block for *_, block in blocks(command.page) if block.startswith(start)]
            (checkout.directory / name).write_text(source)
        for pattern, replacement in rule.replace.items():
            text = re.sub(pattern, replacement, text)
        if rule.before:
            shell.run(f"set -e\n{rule.before}\nset +e")
        if rule.terminal:
            text = f"sleep 600 | script --quiet --flush --command {shlex.quote(text)} /dev/null"
        ready = rule.until or ready
    printed = shell.run(text, ready)
    for rule in command.rules:
        if rule.after:
            shell.run(rule.after)
    return printed


def test_each_rule_applies_to_a_command() -> None:
    used = [rule for page in PAGES for command in commands(page) for rule in command.rules]
    assert [rule.match for rule in RULES if rule not in used] == []
    testers = {rule.tested_by for rule in RULES}
    assert [path for path in testers if not (ROOT / path).exists()] == []


def test_each_target_of_make_that_a_page_names_exists() -> None:
    targets = re.findall(r"^([\w -]+):", (ROOT / "Makefile").read_text(), re.MULTILINE)
    texts = [command.text for page in PAGES for command in commands(page)] + inline_code()
    named = [found[1] for text in texts if (found := re.match(r"make((?: [a-z-]+)+)", text))]
    assert named
    assert set(" ".join(named).split()) - set(" ".join(targets).split()) == set()


def test_the_subcommands_and_options_that_prose_names_exist() -> None:
    """These are fragments, such as `parley cluster add node4`, so they are compared with --help."""
    named: dict[tuple[str, str], set[str]] = {}
    for code in inline_code():
        if found := re.match(r"(parley(?:-\w+)?) ([a-z][\w-]*)( [a-z-]+\b(?!\S))?([^|]*)", code):
            action = (found[3] or "").split()
            options = re.findall(r"(?<!\S)--[a-z-]+", found[4])
            named.setdefault((found[1], found[2]), set()).update([found[2], *action, *options])
    assert named
    for (program, subcommand), words in named.items():
        usage = subprocess.check_output([PROGRAMS / program, subcommand, "--help"], text=True)
        assert words - {"--help"} - set(re.findall(r"[\w-]+", usage)) == set(), subcommand


def test_no_command_of_the_console_is_overlooked() -> None:
    sources = "".join(path.read_text() for path in (ROOT / CONSOLE).glob("*.js"))
    assert len(re.findall(r"""["'`]parley [a-z]""", sources)) == len(commands(CONSOLE)) > 0
