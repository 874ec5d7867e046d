"""Markdown for the pages that reference.py generates."""


def table(header: list[str], rows: list[list[str]]) -> str:
    """Empty if there are no rows."""

    def line(cells: list[str]) -> str:
        return "| " + " | ".join(cell.replace("|", r"\|") for cell in cells) + " |\n"

    rule = "|---" * len(header) + "|\n"
    return line(header) + rule + "".join(map(line, rows)) if rows else ""
