"""Writes the reference of the library as Markdown, from the public headers as they stand.

    reference.py INCLUDE FOLDER [PAGE…]

A header becomes a page: its first comment, its sections (/* ---- Title ---- */), and each declaration with the comment
above it. Comments are prose. What is known of them: lines that begin with a parameter's name and a colon, "Errors:" and
"In Elixir:" are points of a list; what is indented is code; names of this library become links, as in other pages that
are given. What a comment calls internal is left out, with all that follows it without a comment of its own."""
import os
import re
import sys

KEYWORDS = {"class", "struct", "enum", "return", "sizeof", "void"}
LEFT_OUT = re.compile(r"#define \w+_\(|enum mesh_error ")
SPECIAL = re.compile(r"template <.*?>\s(struct|class) \w+<")  # an instance for one type says nothing new
COMMENT = re.compile(r"/\*(.*?)\*/", re.S)


def link_to_page(name: str) -> str:
    """A link to a page of the manual, under its title."""
    with open(os.path.join(os.path.dirname(__file__), "..", f"{name}.md"), encoding="utf-8") as file:
        first = file.readline().strip()
    return f"[{first.removeprefix('# ')}](../docs/{name}.md)"


def prose(comment):
    """The lines of a comment without its marks."""
    lines = re.sub(r"^/\*|\*/$", "", comment.strip()).split("\n") if comment.startswith("/*") else comment.split("\n")
    return [re.sub(r"^ ?(\*|//) ?", "", line).rstrip() if n or line.startswith("//") else line.strip()
            for n, line in enumerate(lines)]


def blocks(text):
    """The declarations of a header, each with the comment before it or "": what stands between blank lines."""
    comment, code, depth = "", [], 0
    pending = iter(text.split("\n") + [""])
    for line in pending:
        if depth == 0 and (line.startswith("/*") or line.startswith("//")):
            if code:
                yield comment, "\n".join(code)
            comment, code = line, []
            while line.startswith("/*") and "*/" not in comment:
                comment += "\n" + next(pending)
            while line.startswith("//"):
                line = next(pending)
                if line.startswith("//"):
                    comment += "\n" + line
                elif line:
                    code.append(line)
                    depth += line.count("{") - line.count("}")
        elif line or depth:
            code.append(line)
            depth += line.count("{") - line.count("}")
        elif code or comment:
            yield comment, "\n".join(code)
            comment, code = "", []


def names_of(code):
    """What a piece of code declares, without the fields of structs."""
    if code.startswith("#define MESH_ERRORS"):
        return ["mesh_error", "MESH_OK"] + re.findall(r" X\((\w+), ", code.replace("X(", "X(MESH_"))
    found = re.findall(r"^#define (\w+)", code, re.M) + re.findall(r"^[^\s#/}].*?\b(mesh_\w+)\(", code, re.M)
    found += re.findall(r"\(\*(mesh_\w+)\)\(", code) + re.findall(r"^} (mesh_\w+);", code, re.M)
    found += re.findall(r"^(?:typedef )?(?:struct|enum) (mesh_\w+)", code, re.M)
    found += re.findall(r"^extern .*?(\w+);", code, re.M)
    if not found: # C++
        found += re.findall(r"^(?:template <.*?> )?(?:class|struct) (\w+)(?![\w<])(?!.*;)", code, re.M)
        found += re.findall(r"^[^\s#/{}].*?\b([a-z][\w:]*)\(", code, re.M) if not found else []
    if re.match(r"(typedef )?enum", code):
        found += re.findall(r"(?:^    |{ )(MESH_\w+)", code, re.M)
    return [name for n, name in enumerate(found) if name not in found[:n] and not name.endswith("_")]


class Page:
    """One header, as blocks of what is public."""

    def __init__(self, path, text):
        self.path = path
        self.name = os.path.basename(path).replace(".", "-") + ".md"
        text = re.sub(r"#ifdef __cplusplus\n(#include <\w+>\n)*(extern \"C\" {|})\n#endif\n", "", text)
        text = re.sub(r"^#(include|ifndef|endif|undef).*\n|^#define \w+_HP?P?\n", "", text, flags=re.M)
        text = re.sub(r"^/\* ---- The rest is internal.*?^// clang-format on\n", "", text, flags=re.M | re.S)
        text = re.sub(r"^(#pragma |// clang-format ).*\n", "", text, flags=re.M)
        text = re.sub(r"^#define MESH_ARG_MAKER.*\\\n(.*\\\n)*.*\n", "", text, flags=re.M)
        text = re.sub(r"^MESH_ARG_MAKER\((\w+), (.*?), .*\)$", r"mesh_arg mesh_arg_\1(\2 value);", text, flags=re.M)
        if path.endswith(".hpp"):
            text = re.sub(r"^namespace detail\n{.*?^} // namespace detail\n", "", text, flags=re.M | re.S)
            text = re.sub(r"^((inline )?namespace .*\n{|} // namespace.*)\n", "", text, flags=re.M)
        else:
            text = text.split("\n#ifdef __cplusplus\n")[0]
        self.blocks, hidden = [], False
        for comment, code in blocks(text):
            hidden = "Internal." in comment if comment else hidden
            if not hidden and (comment or code) and not (LEFT_OUT.match(code) or not comment and SPECIAL.match(code)):
                self.blocks.append((comment, code, names_of(code)))


class Writer:
    """Pages as Markdown, with links to what any of them declares."""

    def __init__(self, pages):
        self.pages = pages
        self.place = {}
        for page in pages:
            for _, _, names in page.blocks:
                for name in names:
                    self.place.setdefault(name, f"{page.name}#{name}")

    def inline(self, text):
        """Escapes what Markdown would read; names become code, and links."""
        out, at = [], 0
        token = re.compile(r"`[^`]+`|docs/(\w[\w/-]*)\.md|mesh(?:/cpp)?/(\w+\.hp?p?)"
                           r"|%?(?:\w+\.)*\w*\{[^{}]*\}|(?<![\w:]):[a-z_]\w*"
                           r"|\w+(?:::\w+)+|\b\w*_\w+\b(?:/\d)?|\bsizeof\([^)]*\)")
        for found in token.finditer(text):
            out.append(re.sub(r"([\\`*_<\[\]|#])", r"\\\1", text[at:found.start()]))
            word, at = found.group(), found.end()
            target = self.place.get(word)
            if found.group(1):
                out.append(link_to_page(found.group(1)))
            elif found.group(2):
                out.append(f"[`{word}`]({found.group(2).replace('.', '-')}.md)")
            elif target:
                out.append(f"[`{word}`]({target})")
            else:
                out.append(f"`{word.strip('`')}`")
        out.append(re.sub(r"([\\`*_<\[\]|#])", r"\\\1", text[at:]))
        return "".join(out)

    def text(self, lines, parameters=()):
        """Prose as Markdown."""
        out, code, point = [], False, False
        another = re.compile(rf"(?<=\.) (?=(?:{'|'.join(parameters) or '$.'}): )")
        for line in (part for line in lines for part in another.split(line)):
            label = re.match(r"(\w+)(: |  +)(.*)", line)
            if re.match(r" {2,}\S|[\w *]+ mesh_\w+\(.*\)$", line) and (code or not out or not out[-1]):
                if not code:
                    out += ["", "```"]
                code = True
                out.append(line[4:] if line.startswith("    ") else line.strip())
                continue
            if code:
                if not line:
                    out.append("")
                    continue
                end = len(out) if out[-1] else len(out) - 1
                out[end:] = ["```", ""]
                code = False
            if label and label.group(1) in parameters:
                out += ["" if not point else None, f"- `{label.group(1)}`: {self.inline(label.group(3))}"]
                point = True
            elif line.startswith("- "):
                out += ["" if not point else None, "- " + self.inline(line[2:])]
                point = True
            else:
                starts = re.match(r"(Errors\b[^:]*:|Source:|In Elixir:) ?(.*)", line)
                if starts or not line:
                    out.append("")
                    point = False
                elif point and not line.startswith("  ") and out[-1].endswith("."):
                    out.append("")
                    point = False
                out.append(("  " if point else "") + self.inline(line.strip()))
        text = "\n".join(line for line in out + (["```"] if code else []) if line is not None)
        text = re.sub(r"^```(\n(?:(?!```).*\n)*.*[;{]( //.*)?\n(?:(?!```).*\n)*```$)", r"```c\1", text, flags=re.M)
        return re.sub(r"(?<=[.)]) ((?:Errors\b[^:.]*|Source|In Elixir):)", r"\n\n\1", text)

    def members(self, code):
        """The fields of a struct or the values of an enum as a list, if each is on a line of its own."""
        body = re.match(r"(?:typedef )?(?:struct|enum)[^{]*{\n(.*)^}", code, re.M | re.S)
        if not body or "{" in COMMENT.sub("", body.group(1)) or not COMMENT.search(body.group(1)):
            return None
        out, before = [], ""
        piece = re.compile(r"\s*(?:/\*(.*?)\*/|([^;,/(]+(?:\([^;]*\))?[^;,/]*[;,]?)(?:[ ]*/\*(.*?)\*/)?)", re.S)
        pieces = piece.findall(body.group(1))
        for above, declaration, behind in pieces:
            declaration = " ".join(declaration.split()).rstrip(";,")
            if above:
                before = above
            elif declaration:
                said = " ".join(re.sub(r"^ *\* ?", "", line).strip() for line in (behind or before).split("\n")).strip()
                out.append(f"- `{declaration}`" + (f"  \n  {self.inline(said)}" if said else ""))
                before = ""
        return "\n".join(out)

    def error_table(self, code):
        """The list of errors, which is a macro."""
        rows = [("OK", "ok")] + re.findall(r" X\((\w+), \"(.*?)\"\)", code)
        return "\n".join(["| number | name | |", "|---|---|---|"] + [
            f'| {number} | <a id="MESH_{name}"></a>`MESH_{name}` | {text} |'
            for number, (name, text) in enumerate(rows)])

    def block(self, comment, code, names):
        """One declaration, or several that share a comment."""
        lines = prose(comment) if comment else []
        section = re.match(r"-{3,} (.*?) -{3,}$", lines[0].strip()) if lines else None
        if section:
            return f"## {section.group(1)[0].upper()}{section.group(1)[1:]}\n\n{self.text(lines[1:])}\n"
        if "mesh_error" in names:
            after = "[Errors](../docs/reference/errors.md) has when each happens and what to do."
            return f"## enum mesh_error {{ #mesh_error }}\n\n{self.error_table(code)}\n\n{after}\n"
        out = []
        if names:
            told = names[:1] if re.match(r"(typedef )?(struct|enum) (?!{)", code) else names
            title = ", ".join(f"`{n}`" for n in told[:3]) + (f" and {len(told) - 3} more" if len(told) > 3 else "")
            out += [f'<a id="{name}"></a>' for name in names[1:]] + [f"### {title} {{ #{names[0]} }}", ""]
        members = self.members(code)
        shown = "" if members else declaration(code)
        if shown:
            out += ["```c", shown, "```", ""]
        parameters = set(re.findall(r"(\w+)(?:\[\w*\])?[,)]", code)) - KEYWORDS
        out += [self.text(lines, parameters), "", members or "", ""]
        return "\n".join(out)

    def page(self, page):
        out = [f"# {page.path}", ""]
        for n, (comment, code, names) in enumerate(page.blocks):
            out.append(self.text(prose(comment)) + "\n" if n == 0 and not code else self.block(comment, code, names))
        return "\n".join(out)


def declaration(code):
    """Code without the bodies of functions and macros, and without what is private."""
    if "MESH_API " in code:
        code = re.sub(r"\n {9}(?= )", "\n", code.replace("MESH_API ", ""))
    code = code.replace("static inline ", "")
    code = re.sub(r"^(#define \w+(?:\([^)]*\))?) .*\\\n(?:.*\\\n)*.*", r"\1", code, flags=re.M)
    code = re.sub(r"^(#define mesh_\w+\([^)]*\)).*", r"\1", code, flags=re.M)
    code = re.sub(r"^  private:\n.*?^}", "}", code, flags=re.M | re.S)
    lines, skip = [], None
    for line in code.split("\n"):
        indent = len(line) - len(line.lstrip())
        if skip is not None:
            skip = None if line.startswith(" " * skip + "}") and indent == skip else skip
        elif line.strip() == "{" and not re.match(r" *(template.*> )?(class|struct|enum)\b", lines[-1]):
            lines[-1] = re.sub(r" (noexcept )?: \w+[({].*", r" \1", lines[-1]).rstrip() + ";"
            skip = indent
        else:
            lines.append(line)
    return "\n".join(lines).strip()


def link_names(path, folder, place):
    """Makes a page's names of the library links, outside of blocks of code and of headings."""
    with open(path, encoding="utf-8") as file:
        lines = file.read().split("\n")
    up, code = os.path.relpath(folder, os.path.dirname(path)), False
    for n, line in enumerate(lines):
        code ^= line.startswith("```")
        if not code and not line.startswith(("#", "    ")):
            lines[n] = re.sub(r"(?<!\[)`(\w+)`(?!\])", lambda found: f"[{found.group()}]({up}/{place[found.group(1)]})"
                              if found.group(1) in place else found.group(), line)
    with open(path, "w", encoding="utf-8") as file:
        file.write("\n".join(lines))


def main(include, folder, *others):
    def read(path):
        with open(os.path.join(include, path), encoding="utf-8") as file:
            return file.read()

    order = re.findall(r"#include <(mesh/.*)>", read("mesh.h"))
    order[:0] = ["mesh/actor.h", "mesh/invoke.h"]
    order.insert(order.index("mesh/term.h") + 1, "mesh/pattern.h")
    order += ["mesh_test.h", "mesh.hpp"] + re.findall(r"#include <(mesh/cpp/.*)>", read("mesh.hpp"))
    order += ["mesh_test.hpp"]
    order += sorted(f"mesh/{name}" for name in os.listdir(os.path.join(include, "mesh"))
                    if name.endswith(".h") and name not in ("export.h", "format.h") and f"mesh/{name}" not in order)
    pages = [Page(path, read(path)) for path in order]
    writer = Writer(pages)
    cpp_writer = Writer(sorted(pages, key=lambda page: page.path.endswith(".h"))) # both languages have MESH_FIELDS
    os.makedirs(folder, exist_ok=True)
    for page in pages:
        with open(os.path.join(folder, page.name), "w", encoding="utf-8") as out:
            out.write((writer if page.path.endswith(".h") else cpp_writer).page(page))
    with open(os.path.join(folder, "index.md"), "w", encoding="utf-8") as out:
        out.write("# All names\n\nPrograms include `mesh/actor.h`, or `mesh.hpp` in C++, which include the others; "
                  "tests include `mesh_test.h`.\n")
        for page in pages:
            what = prose(page.blocks[0][0])[0].split(". ")[0].rstrip(".:")
            out.write(f"\n## [{page.path}]({page.name})\n\n{writer.inline(what)}.\n\n")
            names = [name for block in page.blocks for name in block[2]]
            out.write(" · ".join(f"[`{name}`]({page.name}#{name})" for name in names) + "\n")
    for path in others:
        places = (cpp_writer if path.endswith("cpp.md") else writer).place
        link_names(path, folder, {name: place for name, place in places.items() if name.lower().startswith("mesh_")})


if __name__ == "__main__":
    main(*sys.argv[1:])
