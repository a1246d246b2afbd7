"""Finds the examples of a release that the checkout has changed or dropped, and fails if an interface has shrunk.

usage: changes.py CHECKOUT RELEASE COPY
It copies the release's pages to COPY, with the changes of intended.toml applied. It prints "LANGUAGE PAGE..." for the
pages whose examples must be checked.
"""

import json
import re
import sys
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

HELP = "tests/KvStore.Cli.Tests/Help.txt"
OPENAPI = "src/KvStore.Server/Http/openapi.json"
"""The nodes serve this file unchanged."""

GUIDES = ["README.md", "docs/start/*.md", "docs/guide/*.md", "docs/operating/*.md"]
PAGES = {
    "sh": GUIDES,
    "csharp": [*GUIDES, "src/*/README.md"],
    "python": ["docs/guide/*.md", "clients/python/README.md"],
    "typescript": ["docs/guide/*.md", "clients/typescript/README.md"],
}
NEED_OTHER_SYSTEMS = {"docs/operating/containers.md", "docs/operating/kubernetes.md", "docs/operating/s3.md"}

BLOCK = re.compile(r"^```(\w+)\n(.*?)^```\n", re.MULTILINE | re.DOTALL)
HELP_EXAMPLE = re.compile(r"^Example:\n(.*)\n", re.MULTILINE)
CLUSTER_VERSION = re.compile(r" +# => cluster version \d+")
"""The only stated result that each release changes."""

DESCRIPTIVE = {"info", "servers", "openapi", "description", "summary", "minimum", "maximum", "maxLength"}


@dataclass(frozen=True)
class Change:
    """An entry of intended.toml."""

    old: str
    step: str
    new: str | None = None

    def apply(self, text: str, example: re.Pattern[str]) -> str:
        if self.new is not None:
            return text.replace(self.old, self.new)

        return example.sub(lambda found: "" if self.old in found[0] else found[0], text)


def read_pages(root: Path, patterns: list[str]) -> dict[str, str]:
    paths = sorted({path for pattern in patterns for path in root.glob(pattern)})

    return {str(path.relative_to(root)): CLUSTER_VERSION.sub("", path.read_text()) for path in paths}


def examples_in(page: str, language: str) -> set[str]:
    return {" ".join(code.split()) for name, code in BLOCK.findall(page) if name == language}


def changed_pages(checkout: Path, copy: Path, language: str) -> list[str]:
    def read(root: Path) -> dict[str, set[str]]:
        pages = read_pages(root, PAGES[language])
        return {name: examples_in(text, language) for name, text in pages.items() if name not in NEED_OTHER_SYSTEMS}

    current = set[str]().union(*read(checkout).values())

    return [name for name, examples in read(copy).items() if examples - current]


def selections(checkout: Path, release: Path, copy: Path) -> Iterator[str]:
    # The pages for newcomers build on each other, so they run together.
    first_links = re.findall(r"^\d+\. [^(]*\(([^)]*)\)", (release / "docs/README.md").read_text(), re.MULTILINE)
    first_pages = [f"docs/{link}" for link in first_links]

    for language in PAGES:
        pages = changed_pages(checkout, copy, language)
        if language == "sh" and set(pages) & set(first_pages):
            pages = [" ".join(first_pages), *(page for page in pages if page not in first_pages)]
        yield from (f"{language} {page}" for page in pages)

    before, now = (set(HELP_EXAMPLE.findall((root / HELP).read_text())) for root in (copy, checkout))
    if before - now:
        yield f"help {HELP}"


def help_statements(text: str) -> Iterator[str]:
    """Yields each command, each of its options, and each choice of an option, such as "kvctl get --output json"."""
    for section in text.split("$ kvctl")[1:]:
        command = "kvctl" + section.partition(" --help")[0]
        yield command

        for names, choices in re.findall(r"^  (-[^\s,]+(?:, -[^\s,]+)*)(?: <([a-z][^>]*)>)?", section, re.MULTILINE):
            for name in names.split(", "):
                yield f"{command} {name}"
                yield from (f"{command} {name} {choice}" for choice in choices.split("|") if choice)


def openapi_statements(node: Any, path: str = "") -> Iterator[str]:
    """Yields each value with its path. A list is a set, in which a parameter is identified by its name."""
    if isinstance(node, dict):
        for name, member in node.items():
            if name not in DESCRIPTIVE or path.endswith(".properties"):
                yield from openapi_statements(member, f"{path}.{name}")
    elif isinstance(node, list):
        for item in node:
            is_named = isinstance(item, dict) and "name" in item
            yield from openapi_statements(item, f"{path}.{item['name']}" if is_named else path)
    else:
        yield f"{path[1:]} = {node}"


def broken_statements(checkout: Path, release: Path) -> list[str]:
    def read(root: Path) -> set[str]:
        openapi = json.loads((root / OPENAPI).read_text())
        return {*help_statements((root / HELP).read_text()), *openapi_statements(openapi)}

    before, now = read(release), read(checkout)

    return sorted(f"lost: {each}" for each in before - now) + sorted(
        f"newly required: {each}" for each in now - before if is_new_demand(each, before, now)
    )


def is_new_demand(statement: str, before: set[str], now: set[str]) -> bool:
    """Whether the statement makes a request that the release accepted incomplete."""
    owner, is_requirement, value = statement.partition(".required = ")
    if not is_requirement or value == "False":
        return False

    # A required parameter or body belongs to its operation, and a required member to its schema.
    if owner.startswith("paths."):
        owner = re.split(r"\.(?:parameters|requestBody|responses)\b", owner)[0]
    existed = any(each.startswith(f"{owner}.") for each in before)

    return existed and is_in_request(statement, now, visited=set())


def is_in_request(statement: str, statements: set[str], visited: set[str]) -> bool:
    if statement.startswith("paths."):
        return ".responses." not in statement

    reference = "#/" + "/".join(statement.split(".")[:3])
    if reference in visited:
        return False

    visited.add(reference)
    users = [each for each in statements if each.endswith(f"$ref = {reference}")]
    return any(is_in_request(user, statements, visited) for user in users)


def upgrade_steps(checkout: Path) -> str:
    newest_release = (checkout / "CHANGELOG.md").read_text().split("\n## ")[1]

    return newest_release.partition("\n### Upgrade steps\n")[2].partition("\n### ")[0]


def copy_pages(pages: dict[str, str], changes: list[Change], copy: Path) -> None:
    for name, text in pages.items():
        for change in changes:
            text = change.apply(text, HELP_EXAMPLE if name == HELP else BLOCK)

        (copy / name).parent.mkdir(parents=True, exist_ok=True)
        (copy / name).write_text(text)


def main(checkout: Path, release: Path, copy: Path) -> None:
    listed = tomllib.loads(Path(__file__).with_name("intended.toml").read_text())
    changes = [Change(**entry) for entry in listed.get("change", [])]
    pages = read_pages(release, [HELP, *(pattern for patterns in PAGES.values() for pattern in patterns)])
    broken = broken_statements(checkout, release)

    problems = [each for each in broken if not any(change.old in each for change in changes)]
    for change in changes:
        if not change.step or change.step not in upgrade_steps(checkout):
            problems.append(f"intended.toml: the upgrade steps of CHANGELOG.md do not contain '{change.step}'")
        if not any(change.old in text for text in [*pages.values(), *broken]):
            problems.append(f"intended.toml: the previous release does not contain '{change.old}'")
    if problems:
        advice = "Keep the previous release's interface, or list the change in older-examples/intended.toml."
        sys.exit("\n".join([*problems, advice]))

    copy_pages(pages, changes, copy)
    for selection in selections(checkout, release, copy):
        print(selection)


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
