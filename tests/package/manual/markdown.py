"""Reads the commands of the manual's pages."""
import re
import textwrap
from pathlib import Path

DOCS = Path(__file__).resolve().parents[3] / 'docs'


def sections(page):
    """The shell blocks below each heading. A block is a list of commands, each with the lines that it must print."""
    found, heading = {}, ''
    pattern = r'^ *```(\w*)\n(.*?)^ *```$|^#+ ([^\n]+)'
    for language, text, title in re.findall(pattern, (DOCS / page).read_text(), re.MULTILINE | re.DOTALL):
        if title:
            heading = title
        elif language == 'sh':
            found.setdefault(heading, []).append([(textwrap.dedent(text), [])])
        elif language == 'console':
            found.setdefault(heading, []).append(transcript(textwrap.dedent(text)))
    return found


def transcript(text):
    command = r"^\w*\$ ([^\n]*<<'END'\n.*?^END|(?:[^\n]*\\\n)*[^\n]*)\n"
    parts = re.split(command, text, flags=re.MULTILINE | re.DOTALL)[1:]
    return [(line, output.splitlines()) for line, output in zip(parts[::2], parts[1::2], strict=True)]


def captured(path, beginning):
    """The lines of the captured output that a file shows in a text block with this beginning."""
    blocks = re.findall('^ *```text\n(.*?)^ *```$', path.read_text(), re.MULTILINE | re.DOTALL)
    (block,) = [block for block in blocks if block.lstrip().startswith(beginning)]
    return block.splitlines()


def example(page, heading):
    """The first block below a heading, in any language, with the addresses of the test network."""
    block = re.search(f'^#+ {re.escape(heading)}\n.*?^```\\w+\n(.*?)^```$', (DOCS / page).read_text(), re.M | re.S)
    return block[1].replace('10.0.0.', '10.34.0.')


def mentions(page, command):
    """Whether the text of a page gives this command."""
    return f'`{command}`' in ' '.join((DOCS / page).read_text().split())


def missing_lines(shown, output):
    """The lines of a page that an output lacks. Quantities and widths do not count. Three dots are any text."""
    def plain(text):
        text = re.sub(r'\d[\d.]* (ms|s|min|h|[kMG]i?B)\b( \d+ s\b)?|never', '0', text)
        return re.sub(r'([ -])\1+', r'\1', re.sub(r'[0-9A-F]*\d[0-9A-F]*', '0', text)).strip()

    return [line for line in shown if any(plain(part) not in plain(output) for part in line.split('...'))]
