"""`merge.py FILE` merges the YAML on standard input into that file."""

import sys
from pathlib import Path

import yaml


def merge(old: object, new: object) -> object:
    if not (isinstance(old, dict) and isinstance(new, dict)):
        return new
    return old | {key: merge(old.get(key), value) for key, value in new.items()}


file = Path(sys.argv[1])
file.write_text(yaml.safe_dump(merge(yaml.safe_load(file.read_text()), yaml.safe_load(sys.stdin))))
