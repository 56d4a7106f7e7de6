"""Fills in the XSLT stylesheets with which the provider completes libvirt's XML. The values are escaped as XML."""

from __future__ import annotations

import xml.etree.ElementTree as ElementTree
from functools import cache
from pathlib import Path

_XSL = "http://www.w3.org/1999/XSL/Transform"
_FOLDER = Path(__file__).parent


@cache
def _source(name: str) -> str:
    return (_FOLDER / f"{name}.xsl").read_text()


def stylesheet(name: str, **variables: str) -> str:
    """`<name>.xsl` with its variables set. Raises KeyError unless exactly its variables are given."""
    ElementTree.register_namespace("xsl", _XSL)
    ElementTree.register_namespace("halab", "urn:halab:owner")
    root = ElementTree.fromstring(_source(name))
    elements = {str(element.get("name")): element for element in root.findall(f"{{{_XSL}}}variable")}
    if elements.keys() != variables.keys():
        raise KeyError(
            f"{name}.xsl has the variables {', '.join(sorted(elements))}; given: {', '.join(sorted(variables))}"
        )
    for key, value in variables.items():
        elements[key].text = value
    return ElementTree.tostring(root, encoding="unicode")
