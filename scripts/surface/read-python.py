"""Prints the public classes and functions of the given files, in the notation of shape.ts."""

from __future__ import annotations

import ast
import json
import re
import sys
from collections.abc import Iterator
from pathlib import Path

ALIASES: dict[str, object] = {
    "Any": "any",
    "None": "null",
    "Mapping": {"or": ["Mapping", "dict"]},
    "Sequence": {"or": ["Sequence", "list", "tuple"]},
}


def read_entries(prefix: str, body: list[ast.stmt]) -> Iterator[tuple[str, object]]:
    for node in body:
        if re.match(r"_(?!_\w+__$)", getattr(node, "name", "")):
            continue
        if isinstance(node, ast.ClassDef):
            yield f"{prefix}.{node.name}", "class"
            yield from read_entries(f"{prefix}.{node.name}", node.body)
        elif isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
            yield f"{prefix}.{node.name}", read_function(node)


def read_function(node: ast.FunctionDef | ast.AsyncFunctionDef) -> object:
    """A caller may pass an argument by position or by name, so both must stay."""
    args = node.args
    positional = args.posonlyargs + args.args
    defaults = [None] * (len(positional) - len(args.defaults)) + args.defaults + args.kw_defaults
    facts = {"kind": " ".join([*map(ast.unparse, node.decorator_list), type(node).__name__])}
    takes = {f"{star}?": "any" for star, rest in [("*args", args.vararg), ("**kwargs", args.kwarg)] if rest}
    for at, (parameter, default) in enumerate(zip(positional + args.kwonlyargs, defaults)):
        name = str(at) if parameter in args.posonlyargs else parameter.arg
        takes[name + ("?" if default else "")] = read_type(parameter.annotation)
        if parameter in positional:
            facts[f"position of {name}"] = str(at)
        if default:
            facts[f"default of {name}"] = ast.unparse(default)
    fields = {name: json.dumps(value) for name, value in facts.items()}
    return {"fields": fields, "calls": [{"takes": takes, "gives": read_type(node.returns)}]}


def read_type(node: ast.expr | None) -> object:
    if isinstance(node, ast.BinOp):
        return {"or": [read_type(node.left), read_type(node.right)]}
    if isinstance(node, ast.Subscript):
        return read_type(node.value)
    name = ast.unparse(node) if node else "Any"
    return ALIASES.get(name, name)


surface: dict[str, object] = {}
for file in map(Path, sys.argv[1:]):
    surface.update(read_entries(f"python {file.stem}", ast.parse(file.read_bytes()).body))
print(json.dumps(surface))
