"""The three-way merge of a CIB's configuration: what halab pushed last, what it wants now, and what is live.

cib_merge.py push LIVE WANTED FORMER | repair LIVE: the merged CIB on stdout, each edit that it undoes on stderr.
The CIB itself holds the last push, so a rebuilt member knows it too. Releases before that left it in the file FORMER.
"""

import base64
import copy
import os
import sys
import zlib
from collections.abc import Iterator
from xml.etree.ElementTree import Element, SubElement, fromstring, parse, tostring

#: The id of the property set with the last push, and the name of its property, which ends in the format's number.
RECORD, FORMAT = "halab-pushed", "halab-pushed-1"
#: Lists, and the word for an entry. Each of Pacemaker's tools has its own ids for them, so entries match by name.
_LISTS = {
    "cluster_property_set": "property",
    "meta_attributes": "meta attribute",
    "instance_attributes": "parameter",
    "utilization": "utilization",
    "operations": "operation",
}
_KINDS = {"resources": "resource", "constraints": "constraint", "fencing-topology": "fencing level", "alerts": "alert"}
_AGENT = ("class", "provider", "type")
_TRUE, _FALSE = ("true", "on", "yes", "y", "1"), ("false", "off", "no", "n", "0")
#: Settings that stop resources or take them from Pacemaker, unless they have one of these values.
_SWITCHES = {
    "target-role": ("started", "promoted", "master"),
    "is-managed": _TRUE,
    "enabled": _TRUE,
    "maintenance": _FALSE,
    "stop-all-resources": _FALSE,
}

Key = tuple[str | int, ...]
#: The subject of an edit, and what is wrong with it.
Edit = tuple[str, str]


def push(live: Element, base: Element | None, wanted: Element) -> list[Edit]:
    """Bring the configuration `live` to `wanted`, in place. Returns the edits since `base` that this undoes.

    Whatever halab never pushed stays. Without a `base` nothing is removed.
    """
    new = live.find("resources/*") is None and base is None
    edits = _Merge(live, strict=False).run(Element("configuration") if base is None else base, wanted)
    _record(live, wanted)
    return [] if new else edits


def repair(live: Element, base: Element) -> list[Edit]:
    """Undo every edit of halab's own elements, in place. Unlike a push, it also removes what was added to them."""
    return _Merge(live, strict=True).run(base, base)


def pushed(live: Element) -> Element | None:
    """The configuration that halab pushed last; None where the CIB has no readable record of it."""
    pair = live.find(f"crm_config/cluster_property_set[@id='{RECORD}']/nvpair[@name='{FORMAT}']")
    try:
        return None if pair is None else fromstring(zlib.decompress(base64.b64decode(pair.get("value", ""))))
    except (ValueError, zlib.error):
        return None


def maintenance(live: Element) -> list[str]:
    """What is in maintenance mode: "" for the whole cluster, and the names of nodes."""
    pairs = [("", pair) for pair in live.iterfind("crm_config/*/nvpair[@name='maintenance-mode']")]
    for node in live.iterfind("nodes/node"):
        pairs += [(node.get("uname", ""), pair) for pair in node.iterfind("*/nvpair[@name='maintenance']")]
    return [name for name, pair in pairs if pair.get("value", "").lower() in _TRUE]


def _record(live: Element, wanted: Element) -> None:
    last, text = pushed(live), tostring(wanted).strip()
    if last is not None and tostring(last) == text:
        return
    for properties in live.iterfind("crm_config"):
        for old in properties.findall(f"cluster_property_set[@id='{RECORD}']"):
            properties.remove(old)
        value = base64.b64encode(zlib.compress(text, 9)).decode()
        SubElement(
            SubElement(properties, "cluster_property_set", id=RECORD), "nvpair", id=FORMAT, name=FORMAT, value=value
        )


def _entries(element: Element) -> Iterator[tuple[Key, Element, Element]]:
    for child in element:
        if child.tag == "nodes" or child.get("id") == RECORD:
            continue
        if child.tag in _LISTS and child.find("rule") is None:
            yield from (((child.tag, one.get("name", ""), one.get("role", "")), child, one) for one in child)
        elif child.tag == "fencing-level":
            yield (child.tag, child.get("target", ""), child.get("index", "")), element, child
        else:
            yield (child.tag, child.get("id", "")), element, child


def _parts(element: Element | None) -> dict[Key, tuple[Element, Element]]:
    """Each part with its parent, by a key that is the same in all three versions."""
    found: dict[Key, tuple[Element, Element]] = {}
    for key, parent, child in () if element is None else _entries(element):
        found[(*key, sum(known[:-1] == key for known in found))] = (parent, child)
    return found


def _settings(element: Element) -> dict[str, str]:
    return {name: value for name, value in element.items() if name != "id"}


def _subject(owner: Element, within: str, parent: Element, child: Element) -> str:
    if parent.tag in _LISTS:
        name = " ".join(filter(None, (_LISTS[parent.tag], child.get("role"), child.get("name"))))
        return f"{name} of {within or owner.tag}" if owner.tag != "crm_config" else name
    if owner.tag == "configuration":
        return ""
    kind = "resource" if child.tag == "primitive" else _KINDS.get(owner.tag, child.tag)
    return f"{kind} {child.get('id')}"


def _references(element: Element) -> set[str]:
    """The resources that a constraint or a tag's entry names."""
    named = {element.get(name) for name in ("rsc", "with-rsc", "first", "then")}
    named |= {one.get("id") for one in element.iter() if one.tag in ("resource_ref", "obj_ref")}
    return {name for name in named if name}


class _Merge:
    def __init__(self, live: Element, *, strict: bool) -> None:
        self.live, self.strict = live, strict
        self.edits: list[Edit] = []
        self.inserted: list[Element] = []
        self.missing: set[str] = set()

    def run(self, base: Element, wanted: Element) -> list[Edit]:
        present = self._resources()
        self.missing = {one.get("id", "") for one in wanted.iterfind("resources/*")} - present
        self._children(self.live, base, wanted, "")
        self._remove_duplicates()
        self._remove_dependents(present - self._resources())
        return self.edits

    def _resources(self) -> set[str]:
        found = self.live.iterfind("resources//*")
        return {one.get("id", "") for one in found if one.tag in ("primitive", "clone", "group")}

    def _note(self, subject: str, problem: str, wanted: Element) -> None:
        """Deleting a resource takes its constraints and fencing levels with it: that is one edit."""
        if subject and not self.missing & {*_references(wanted), *wanted.get("devices", "").split(",")}:
            self.edits.append((subject, problem))

    def _children(self, live: Element, base: Element | None, wanted: Element, within: str) -> None:
        """`within`: the subject of the element of halab's that this is; "" for a section, which the user shares."""
        found, before, after = _parts(live), _parts(base), _parts(wanted)
        # A resource of halab's stays in a group that the user has put it into.
        for group in live.iterfind("group"):
            found |= {key: part for key, part in _parts(group).items() if key in after or key in before}
        for key, (parent, child) in after.items():
            subject, old = _subject(wanted, within, parent, child), before[key][1] if key in before else None
            if key in found:
                self._attributes(found[key][1], old, child, subject)
                self._children(found[key][1], old, child, subject)
            elif wanted.tag == "configuration":
                self._children(SubElement(live, child.tag), old, child, subject)
            else:
                self._insert(live, None if parent is wanted else parent, child)
                if old is not None:
                    self._note(subject, "is missing", child)
        for key, (parent, child) in found.items():
            if key in after:
                continue
            if key not in before:
                self._added(live, within, parent, child)
            elif wanted.tag == "configuration":
                self._children(child, before[key][1], Element(child.tag), "")
            elif parent.tag not in _LISTS or _settings(child) == _settings(before[key][1]):
                parent.remove(child)

    def _attributes(self, live: Element, base: Element | None, wanted: Element, subject: str) -> None:
        seen, before, after = _settings(live), {} if base is None else _settings(base), _settings(wanted)
        names = [name for name in {**after, **seen} if self.strict or name in (*after, *before, *_AGENT)]
        problems = []
        for name in (name for name in names if seen.get(name) != after.get(name)):
            if name in after:
                live.set(name, after[name])
            else:
                del live.attrib[name]
            if seen.get(name) != before.get(name):
                label = "is" if name == "value" else f"has {name}"
                problems.append(f"{label} {seen.get(name, 'unset')}, should be {after.get(name, 'unset')}")
        if problems:
            self._note(subject, "; ".join(problems), wanted)

    def _added(self, owner: Element, within: str, parent: Element, child: Element) -> None:
        """The value of an added parameter is not shown: it may be a password."""
        name, value = child.get("name", ""), child.get("value", "")
        switch = child.tag == "nvpair" and name in _SWITCHES
        if self.strict and (value.lower() not in _SWITCHES[name] if switch else within):
            parent.remove(child)
            self.edits.append((_subject(owner, within, parent, child), f"is {value}" if switch else "was added"))

    def _insert(self, live: Element, group: Element | None, child: Element) -> None:
        """`group`: the wanted list that has the child, if it is an entry of a list."""
        if group is not None:
            lists = (one for one in live.iterfind(group.tag) if group.get("id") in (None, one.get("id")))
            there = next(lists, None)
            live = SubElement(live, group.tag, group.attrib) if there is None else there
        self.inserted.append(copy.deepcopy(child))
        live.append(self.inserted[-1])

    def _remove_duplicates(self) -> None:
        """A resource that was taken out of its clone, or put into another, goes back to its place."""
        new = {(one.tag, one.get("id")): one for top in self.inserted for one in top.iter() if one.get("id")}
        for parent in self.live.findall("resources") + self.live.findall("resources//*"):
            parent[:] = [one for one in parent if new.get((one.tag, one.get("id")), one) is one]
        for parent in self.live.findall("resources/clone") + self.live.findall("resources"):
            parent[:] = [one for one in parent if one.tag not in ("group", "clone") or one.findall(".//primitive")]

    def _remove_dependents(self, gone: set[str]) -> None:
        """Pacemaker refuses a CIB that names a resource which is gone."""
        for parent in self.live.findall("constraints") + self.live.findall("tags/tag"):
            for child in list(parent):
                if named := ", ".join(sorted(gone & _references(child))):
                    parent.remove(child)
                    subject = f"tag {parent.get('id')}" if parent.tag == "tag" else f"constraint {child.get('id')}"
                    self.edits.append((subject, f"names {named}, which is removed"))
        for tags in self.live.findall("tags"):
            tags[:] = [tag for tag in tags if len(tag)]


def configuration(cib: Element) -> Element:
    found = cib.find("configuration")
    if found is None:
        raise ValueError("the CIB has no configuration element")
    return found


def main(action: str, live_path: str, wanted_path: str = "", former_path: str = "") -> None:
    cib = parse(live_path).getroot()
    live = configuration(cib)
    base = pushed(live)
    if base is None and os.path.exists(former_path):
        base = configuration(parse(former_path).getroot())
    if action == "push":
        edits = push(live, base, configuration(parse(wanted_path).getroot()))
    elif base is None:
        sys.exit("the CIB has no record of halab's last push")
    else:
        edits = repair(live, base)
    sys.stdout.write(tostring(cib, encoding="unicode"))
    sys.stderr.writelines(f"{subject} {problem}\n" for subject, problem in edits)


if __name__ == "__main__":
    main(*sys.argv[1:])
