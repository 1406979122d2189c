"""What MkDocs calls while it builds the site: tables for phones, rows that the search finds, and redirects."""
import html
import json
import re
from collections.abc import Mapping
from pathlib import Path

ROW = re.compile(r"<tr>(.*?)</tr>", re.S)
NAMED_ROW = re.compile(r'<tr id="([^"]+)">\s*<td[^>]*>(.*?)</td>(.*?)</tr>', re.S)
MOVED = re.compile(r"Moved to \[(.*)\]\((.*)\.md(#.*)?\)\.")
REDIRECT = """<!doctype html>
<html lang="en"><meta charset="utf-8"><title>Moved</title>
<script>location.replace("{page}" + ({places}.includes(location.hash.slice(1)) ? location.hash : "{place}"))</script>
<p>Moved to <a href="{page}{place}">{title}</a>.</p></html>
"""


def plain(markup: str) -> str:
    """The text of some HTML, on one line and still escaped."""
    return " ".join(re.sub(r"<[^>]*>", "", markup).split())


def label_table(table: re.Match[str]) -> str:
    """Gives each cell its column's title, which a phone shows when it stacks the cells. Rows that explain an error
    or a log message get an address."""
    titles = [plain(title).replace('"', "&quot;") for title in re.findall(r"<th>(.*?)</th>", table[0], re.S)]
    named = bool(titles) and titles[-1].endswith("and remedy")

    def label_row(row: re.Match[str]) -> str:
        cells = re.findall(r"<td>(.*?)</td>", row[1], re.S)
        if not cells:
            return row[0]
        name = re.sub(r"\W+", "-", plain(cells[0]))
        labelled = "\n".join(f'<td data-title="{title}">{cell}</td>' for title, cell in zip(titles, cells))
        return f'<tr id="{name}">{labelled}</tr>' if named else f"<tr>{labelled}</tr>"

    return ROW.sub(label_row, table[0])


def on_page_content(content: str, **_: object) -> str:
    return re.sub(r"<table>.*?</table>", label_table, content, flags=re.S)


def index_rows(site: Path) -> None:
    """Makes each error and log message a search result of its own. Leaves out the changelog, which names everything."""
    path = site / "search/search_index.json"
    index = json.loads(path.read_text("utf-8"))
    index["docs"] = [entry for entry in index["docs"] if not entry["location"].startswith("CHANGELOG")]
    for name, first, rest in NAMED_ROW.findall((site / "docs/errors.html").read_text("utf-8")):
        index["docs"].append({"location": f"docs/errors.html#{name}", "title": plain(first),
                              "text": html.unescape(plain(rest))})
    path.write_text(json.dumps(index), "utf-8")


def write_redirects(site: Path) -> None:
    """An old page leads to the same heading on the new one, or else to the section that it names."""
    for old in Path(__file__).parent.parent.glob("*.md"):
        if moved := MOVED.match(old.read_text("utf-8")):
            page = f"{moved[2]}.html"
            places = re.findall(r'<h\d id="([^"]+)"', (site / "docs" / page).read_text("utf-8"))
            text = REDIRECT.format(title=moved[1], page=page, place=moved[3] or "", places=json.dumps(places))
            (site / "docs" / f"{old.stem}.html").write_text(text, "utf-8")


def on_post_build(config: Mapping[str, str]) -> None:
    index_rows(Path(config["site_dir"]))
    write_redirects(Path(config["site_dir"]))
