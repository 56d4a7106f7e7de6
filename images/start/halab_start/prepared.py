"""Three caches that every node uses: bytecode, compiled regular expressions, and the installed packages' entry points.

Each holds the result of a pure function under all of that function's inputs. With any other input the function runs.
Python's own search finds every module, and runs it when it is imported.

Nothing that eventlet replaces may be imported here: services load this module before they call eventlet.
"""

import gc
import marshal
import mmap
import os
import re
import sys
from importlib.machinery import PathFinder, SourceFileLoader

#: Marshalled values are addressed by their distance from the end, so that the build can put more in front of them.
FILE = f"/usr/share/halab/start.{sys.implementation.cache_tag}"


class Prepared:
    """The content of FILE: an index, and `size` bytes of values. It is empty for any other build of Python.

    `modules`: by name, the source file, its stamp and the place of its code; `patterns`: by a regular expression and
    its flags, the place of the arguments for `re`'s engine; `entry_points`: by `distributions()`, their place.
    """

    def __init__(self):
        self.size, self.modules, self.patterns, self.entry_points = 0, {}, {}, {}
        self.content = memoryview(b"")
        try:
            with open(FILE, "rb") as file:
                content = memoryview(mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ))
        except FileNotFoundError:
            return
        python, *index = marshal.loads(content)
        if python == sys.version:
            self.content = content
            self.size, self.modules, self.patterns, self.entry_points = index

    def load(self, distance):
        return marshal.loads(self.content[-distance:])


class PreparedLoader(SourceFileLoader):
    """A source file's loader with its code, if that is known, for one use; and a function to call with the module."""

    def __init__(self, spec, code, then):
        super().__init__(spec.name, spec.origin)
        self.code, self.then = code, then

    def get_code(self, fullname):
        code, self.code = self.code, None
        return code or super().get_code(fullname)

    def exec_module(self, module):
        super().exec_module(module)
        if self.then:
            self.then(module)


class Finder:
    """Gives Debian's unedited modules their bytecode, and stevedore the entry points.

    `patches`: by the name of a module, the function to call with it once it is loaded.
    """

    def __init__(self, prepared, patches):
        self.prepared = prepared
        self.patches = {**patches, "stevedore._cache": self.use_entry_points}

    def find_spec(self, name, path=None, target=None):
        if name not in self.prepared.modules:
            return None
        spec = PathFinder.find_spec(name, path, target)
        if self.unchanged(spec):
            *_, place = self.prepared.modules.pop(name)
            spec.loader = PreparedLoader(spec, self.prepared.load(place), self.patches.get(name))
        return spec

    def unchanged(self, spec):
        """Whether Python's own search has led to the file that the build saw, and nobody has edited it."""
        if spec is None or spec.name not in self.prepared.modules:
            return False
        file, then, _ = self.prepared.modules[spec.name]
        return spec.origin == file and stamp(file) == then

    def use_entry_points(self, cache):
        # Stevedore's own cache cannot be filled by the build: its key includes the order of a directory's entries.
        collect = cache._build_cacheable_data

        def collect_or_take():
            place = self.prepared.entry_points.get(distributions())
            if place is None:
                return collect()
            return {"groups": self.prepared.load(place), "sys.executable": sys.executable, "sys.prefix": sys.prefix}

        cache._build_cacheable_data = collect_or_take


def stamp(path):
    """Time of the last change and size, as Python compares them; None without the file. Images keep whole seconds."""
    try:
        found = os.stat(path)
    except OSError:
        return None
    return int(found.st_mtime), found.st_size


def distributions():
    """Every source of entry points on `sys.path`, with its stamp."""
    found = []
    for entry in sys.path:
        try:
            names = sorted(name for name in os.listdir(entry or ".") if name.lower().endswith("-info"))
        except NotADirectoryError:
            found.append((entry, stamp(entry)))
        except OSError:
            continue
        else:
            found += [(f"{entry}/{name}", stamp(f"{entry or '.'}/{name}/entry_points.txt")) for name in names]
    return tuple(found)


def use_patterns(prepared):
    """Skip the parsing of regular expressions that the build has compiled."""
    compiler = re._compiler
    compile_pattern = compiler.compile

    def compile_or_take(pattern, flags=0):
        place = prepared.patterns.pop((pattern, int(flags)), None) if type(pattern) in (str, bytes) else None
        return compiler._sre.compile(*prepared.load(place)) if place else compile_pattern(pattern, flags)

    compiler.compile = compile_or_take


def postpone_collections():
    """Collect garbage seldom, since a start makes next to none. Returns the function that ends this."""
    usual = gc.get_threshold()
    gc.set_threshold(50_000, *usual[1:])

    def settle():
        gc.freeze()
        gc.set_threshold(*usual)

    return settle


def begin():
    """Put the caches in place, and return the finder."""
    prepared = Prepared()
    use_patterns(prepared)
    if uwsgi := sys.modules.get("uwsgi"):
        uwsgi.post_fork_hook = postpone_collections()
    return Finder(prepared, {})
