#!/usr/bin/env python3
"""Draws the ratios in docs/reference/Speed.md as a chart. With `check`, only compares it."""

import math
import re
import sys
from html import escape
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
PAGE, CHART = "docs/reference/Speed.md", "docs/pictures/speed.svg"
# In pixels. The axis is logarithmic, so that half as fast is as long as twice as fast.
WIDTH, ROW_HEIGHT, PEER_X, EQUAL_X, PER_DOUBLING = 880, 22, 290, 630, 60


class Comparison(NamedTuple):
    workload: str
    peer: str
    ratio: str


def comparisons(page: str) -> list[Comparison]:
    """The rows of all tables that begin with these three columns."""
    tables = re.findall(
        r"^\| Workload \| Peer \| Ratio \|.*\n.*\n((?:\|.*\n)+)", page, re.MULTILINE
    )
    rows = [line.split("|")[1:4] for table in tables for line in table.splitlines()]
    return [Comparison(*(cell.strip() for cell in row)) for row in rows]


def label(text: str, x: int, y: int, anchor: str = "start") -> str:
    return f'<text x="{x}" y="{y}" text-anchor="{anchor}">{escape(text)}</text>'


def bar(row: Comparison, y: int) -> list[str]:
    length = round(PER_DOUBLING * math.log2(float(row.ratio)))
    end = EQUAL_X + length
    color, margin, anchor = ("#c8641e", -6, "end") if length < 0 else ("#2a6fb5", 6, "start")
    return [
        label(row.workload, 12, y),
        label(row.peer, PEER_X, y),
        f'<path d="M{EQUAL_X} {y - 4}H{end}" stroke="{color}" stroke-width="14"/>',
        label(row.ratio, end + margin, y, anchor),
    ]


def chart(rows: list[Comparison]) -> str:
    height = ROW_HEIGHT * (len(rows) + 2)
    elements = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}"',
        ' font-family="Helvetica, Arial, sans-serif" font-size="13">',
        '<rect width="100%" height="100%" fill="white"/>',
        '<g font-weight="bold">',
        label("Workload", 12, ROW_HEIGHT),
        label("Peer", PEER_X, ROW_HEIGHT),
        label("Parley is slower", EQUAL_X - 8, ROW_HEIGHT, "end"),
        label("Parley is faster", EQUAL_X + 8, ROW_HEIGHT),
        "</g>",
    ]
    for number, row in enumerate(rows, start=2):
        elements += bar(row, ROW_HEIGHT * number)
    return "\n".join(
        [*elements, f'<path d="M{EQUAL_X} 8V{height - 12}" stroke="gray"/>', "</svg>\n"]
    )


def main() -> None:
    text = chart(comparisons((ROOT / PAGE).read_text()))
    if sys.argv[1:] != ["check"]:
        (ROOT / CHART).write_text(text)
    elif (ROOT / CHART).read_text() != text:
        sys.exit(f"{CHART} is out of date: make format")


if __name__ == "__main__":
    main()
