"""Imports an app's module by dotted name or by path.

`spec` is the full value of `--app`, for error messages. A missing module raises `AppNotFound`, which says where Rota looked. An
exception in the module's own code raises `AppLoadError`.
"""

from __future__ import annotations

import importlib
import importlib.util
import sys
from pathlib import Path
from types import ModuleType

from rota._utils.modules import import_root
from rota.cli.loader.errors import AppNotFound, raise_app_error, user_traceback


def import_by_path(location: str, folder: Path, spec: str) -> ModuleType:
    """Import a file, or a directory that has an `__init__.py`."""
    file, name = _module_of_file(location, folder, spec)
    module = _import(name, folder, spec)
    imported_file = getattr(module, "__file__", None)
    if imported_file is None or Path(imported_file).resolve() != file:
        raise AppNotFound(
            f"--app {spec}: the name {name!r} is taken by {imported_file or 'a built-in module'}; rename {file.name}"
        )
    return module


def import_by_name(location: str, attribute: str | None, folder: Path, spec: str) -> tuple[ModuleType, str | None]:
    """Import a dotted name, which may end with the attribute. Return the module and the attribute's name."""
    if not all(part.isidentifier() for part in location.split(".")):
        raise AppNotFound(f"--app {spec}: {location!r} is not a valid module name; write module:attribute or path/to/file.py")
    parent, _, last = location.rpartition(".")
    if attribute is None and parent and not _exists(location) and _exists(parent):
        return _import(parent, folder, spec), last
    return _import(location, folder, spec), attribute


def prepend_sys_path(folder: Path) -> None:
    """Make imports search this directory first."""
    if str(folder) not in sys.path:
        sys.path.insert(0, str(folder))
    sys.path_importer_cache.pop(str(folder), None)  # `importlib.invalidate_caches` would import `importlib.metadata`


def _module_of_file(location: str, folder: Path, spec: str) -> tuple[Path, str]:
    """Return the file and its module name. The name is the one other programs import it by, so that task names match."""
    path = folder / location.replace("\\", "/").rstrip("/")
    found = next((each for each in (path, path.with_suffix(".py")) if each.is_file()), None)
    if found is None and (path / "__init__.py").is_file():
        found = path / "__init__.py"
    if found is None and path.is_dir():
        modules = ", ".join(sorted(each.name for each in path.glob("*.py"))[:5]) or "no .py file"
        raise AppNotFound(f"--app {spec}: {path} is a directory without __init__.py; name a file in it (it has {modules})")
    if found is None:
        raise AppNotFound(f"--app {spec}: there is no file {path}")
    file = found.resolve()
    root, parts = import_root(file, folder.resolve())
    for part in parts:
        if not part.isidentifier():
            raise AppNotFound(f"--app {spec}: {found} cannot be imported: {part!r} is not a valid module name; rename it")
    prepend_sys_path(root)
    return file, ".".join(parts)


def _exists(name: str) -> bool:
    """Return whether the module exists, importing only its parent packages."""
    try:
        return importlib.util.find_spec(name) is not None
    except (ImportError, ValueError, AttributeError):
        return False
    except Exception:  # noqa: BLE001  # a parent package raised; the real import reports it
        return True


def _import(name: str, folder: Path, spec: str) -> ModuleType:
    try:
        return importlib.import_module(name)
    except ModuleNotFoundError as error:
        if error.name is not None and (name == error.name or name.startswith(f"{error.name}.")) and not user_traceback(error):
            raise AppNotFound(_missing_module_message(error.name, folder, spec)) from None
        raise_app_error(f"{name} could not be imported", error)
    except KeyboardInterrupt:
        raise
    except BaseException as error:  # noqa: BLE001  # a module may also call sys.exit
        raise_app_error(f"{name} could not be imported", error)


def _missing_module_message(missing: str, folder: Path, spec: str) -> str:
    message = f"--app {spec}: there is no module {missing!r} in {folder} or elsewhere on Python's path"
    first = missing.split(".")[0]
    for subfolder in ("src", "lib", "app"):
        if (folder / subfolder / first).is_dir() or (folder / subfolder / f"{first}.py").is_file():
            return f"{message}, but {subfolder}/ has one: pass --app-dir {subfolder}"
    return f"{message}: run from the directory that contains it, or pass --app-dir"
