"""Columns that line up. Pure."""

from collections.abc import Iterable, Sequence

from hamgr.cib.text import escape_controls


def table(rows: Iterable[Sequence[str]], title: Sequence[str] = (), indent: str = "") -> str:
    """Rows with as many cells each; the last column is as wide as it likes. Nothing where there are no rows."""
    lines = [list(map(escape_controls, row)) for row in rows]
    if not lines:
        return ""
    if title:
        lines.insert(0, list(title))
    widths = [max(len(line[column]) for line in lines) for column in range(len(lines[0]) - 1)]
    return "\n".join(
        indent + "  ".join([*(cell.ljust(width) for cell, width in zip(line, widths, strict=False)), line[-1]]).rstrip()
        for line in lines
    )


def split_table(rows: Sequence[Sequence[str]], title: Sequence[str], width: int | None) -> str:
    """Return the table, in several parts if it is wider than the terminal. Each part begins with the first column."""

    def draw(columns: Sequence[int]) -> str:
        return table(([row[index] for index in columns] for row in rows), [title[index] for index in columns])

    if width is None or not rows:
        return table(rows, title)
    parts = [[0, 1]]
    for column in range(2, len(title)):
        if max(map(len, draw([*parts[-1], column]).splitlines())) <= width:
            parts[-1].append(column)
        else:
            parts.append([0, column])
    return "\n\n".join(map(draw, parts))
