"""Pulumi.yaml and the stack's configuration file, as the program is to see them."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from halab.embedded.engine.errors import ConfigError


@dataclass(frozen=True, slots=True)
class Project:
    """What Pulumi.yaml says. `main` is the program's directory or file; `config_dir` holds the stack files."""

    name: str
    root: Path
    main: Path
    config_dir: Path
    config: Mapping[str, Any] | None = None


def read_project(root: Path, config: Mapping[str, Any] | None = None, name: object = "") -> Project:
    """Read Pulumi.yaml. `config` replaces the stack's file, and `name` the project's name. Raises ConfigError."""
    file = root / "Pulumi.yaml"
    tree = _load(file)
    name = name or tree.get("name")
    if not isinstance(name, str) or not name:
        raise ConfigError(f"{file}: name is missing")
    return Project(
        name=name,
        root=root,
        main=root / str(tree.get("main") or "."),
        config_dir=root / str(tree.get("stackConfigDir") or "."),
        config=config,
    )


def stack_file(project: Project, stack: str) -> Path:
    """The stack's configuration file; it need not exist."""
    return project.config_dir / f"Pulumi.{stack}.yaml"


def read_salt(project: Project, stack: str) -> str:
    """The `encryptionsalt` of the stack's file, or ""."""
    return str(_stack(project, stack).get("encryptionsalt") or "")


def _stack(project: Project, stack: str) -> Mapping[str, Any]:
    file = stack_file(project, stack)
    return _load(file) if project.config is None and file.exists() else project.config or {}


def read_stack(project: Project, stack: str) -> dict[str, str]:
    """The stack's configuration: `project:key` to text, objects as JSON. Raises ConfigError for a malformed file."""
    given = _stack(project, stack).get("config") or {}
    if not isinstance(given, dict):
        raise ConfigError(f"{stack_file(project, stack)}: config must be a map")
    return {_qualified(project, str(key)): _text(value) for key, value in given.items() if value is not None}


def _load(file: Path) -> dict[str, Any]:
    try:
        tree = yaml.safe_load(file.read_text())
    except FileNotFoundError:
        raise ConfigError(f"{file} does not exist") from None
    except (OSError, yaml.YAMLError) as error:
        raise ConfigError(f"{file} cannot be read: {' '.join(str(error).split())}") from error
    if tree is None:
        return {}
    if not isinstance(tree, dict):
        raise ConfigError(f"{file} must be a map")
    return tree


def _qualified(project: Project, key: str) -> str:
    return key if ":" in key else f"{project.name}:{key}"


def _text(value: Any) -> str:
    if isinstance(value, str):
        return value
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False, default=str)
