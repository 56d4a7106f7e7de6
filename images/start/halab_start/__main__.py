"""`python3 -m halab_start SCRIPT [ARGUMENT...]` loads what SCRIPT does, as made for WSGI servers (`-`: stdin).

It writes FILE anew to stdout: what FILE holds, and what this start still had to work out.
"""

import ast
import marshal
import os
import re
import sys
from contextlib import redirect_stdout
from importlib.machinery import SourceFileLoader
from types import ModuleType

from halab_start.prepared import Prepared, PreparedLoader, distributions, stamp

#: By module a function that it calls while it is loaded, and that always returns the same for the same.
CONSTANT = {
    "cinder.api.validation.parameter_types": "_build_regex_range",
    "nova.api.validation.parameter_types": "_build_regex_range",
}


class Fold(ast.NodeTransformer):
    """Puts what a function of a module returns in the place of its calls."""

    def __init__(self, function, module):
        self.function, self.module = function, module

    def visit_Call(self, node):
        self.generic_visit(node)
        if not isinstance(node.func, ast.Name) or node.func.id != self.function:
            return node
        value = eval(compile(ast.Expression(node), "call", "eval"), vars(self.module))
        return ast.copy_location(ast.Constant(value), node)


def code_of(module):
    name = module.__name__
    if name not in CONSTANT:
        return module.__spec__.loader.get_code(name)
    tree = ast.parse(module.__spec__.loader.get_source(name))
    return compile(Fold(CONSTANT[name], module).visit(tree), module.__file__, "exec")


class Recorder:
    """Stands between `re` and its engine: by pattern and flags what the engine was given."""

    def __init__(self):
        self.patterns = {}
        self.engine, self.compile_pattern = re._compiler._sre, re._compiler.compile
        re._compiler._sre, re._compiler.compile = self, self.compile_and_keep

    def __getattr__(self, name):
        return getattr(self.engine, name)

    def compile(self, pattern, flags, code, *rest):
        self.made = (pattern, int(flags), [int(word) for word in code], *rest)
        return self.engine.compile(pattern, flags, code, *rest)

    def compile_and_keep(self, pattern, flags=0):
        compiled = self.compile_pattern(pattern, flags)
        if type(pattern) in (str, bytes):
            self.patterns[pattern, int(flags)] = self.made
        return compiled


def prepare(script):
    """Run a script; what FILE is to hold then."""
    recorder, before, first_path = Recorder(), set(sys.modules), list(sys.path)
    with open(0 if script == "-" else script) as file, redirect_stdout(sys.stderr):
        exec(compile(file.read(), script, "exec"), {"__name__": "application", "__file__": script})
    found = Prepared()
    parts, size = [found.content[len(found.content) - found.size :]], found.size

    def put(value):
        nonlocal size
        parts.append(marshal.dumps(value))
        size += len(parts[-1])
        return size

    modules = 0
    from stevedore import _cache

    for name in sys.modules.keys() - before - found.modules.keys():
        spec = sys.modules[name].__spec__ if type(sys.modules[name]) is ModuleType else None
        if spec is not None and spec.name == name and type(spec.loader) in (SourceFileLoader, PreparedLoader):
            found.modules[name] = (spec.origin, stamp(spec.origin), put(code_of(sys.modules[name])))
            modules += 1
    for key, made in list(recorder.patterns.items()):
        found.patterns[key] = put(made)
    # Importing setuptools adds its vendored packages to the path, before or after a service asks for entry points.
    for path in (list(sys.path), first_path):
        sys.path[:] = path
        if distributions() not in found.entry_points:
            found.entry_points[distributions()] = put(_cache._build_cacheable_data()["groups"])
    print(f"{script}: {modules} more modules, {len(recorder.patterns)} more regular expressions", file=sys.stderr)
    index = marshal.dumps((sys.version, size, found.modules, found.patterns, found.entry_points))
    return b"".join((index, *reversed(parts)))


del sys.argv[0]
sys.stdout.buffer.write(prepare(sys.argv[0]))
sys.stdout.flush()
# The application's threads would go on.
os._exit(0)
