#!/usr/bin/env python3
"""Generates the table of SaslPrep.cs: python3 saslprep.py > saslprep.txt

SASLprep (RFC 4013) allows only the characters of Unicode 3.2, so the table does not change with later Unicode versions.
"""
import itertools
import stringprep
import textwrap
import unicodedata
from collections.abc import Iterable


def kind(code: int) -> str:
    for name, tables in [("space", "c12"), ("nothing", "b1"), ("prohibited", "a1 c21 c22 c3 c4 c5 c6 c7 c8 c9"),
                         ("right-to-left", "d1"), ("left-to-right", "d2")]:
        if any(getattr(stringprep, "in_table_" + table)(chr(code)) for table in tables.split()):
            return name
    return "neutral"


def write(name: str, entries: Iterable[Iterable[int]]) -> None:
    text = " ".join(",".join(f"{number:X}" for number in entry) for entry in entries)
    print(textwrap.fill(text, 120, initial_indent=name + " ", subsequent_indent=name + " "))


runs = [(name, list(codes)) for name, codes in itertools.groupby(range(0x110000), kind)]
for wanted in ["space", "nothing", "prohibited", "right-to-left", "left-to-right"]:
    write(wanted, [(codes[0], codes[-1]) for name, codes in runs if name == wanted])
allowed = [chr(code) for name, codes in runs if name != "prohibited" for code in codes]
write("class", [(ord(c), unicodedata.combining(c)) for c in allowed if unicodedata.combining(c)])
# Hangul syllables are composed by arithmetic.
composite = [c for c in allowed if unicodedata.decomposition(c) and not 0xAC00 <= ord(c) <= 0xD7A3]
write("decompose", [map(ord, c + unicodedata.normalize("NFKD", c)) for c in composite])
write("compose", [[int(part, 16) for part in unicodedata.decomposition(c).split()] + [ord(c)] for c in composite
                  if unicodedata.decomposition(c)[0] != "<" and unicodedata.normalize("NFC", c) == c])
