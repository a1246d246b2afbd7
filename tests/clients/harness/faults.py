import shutil
import tomllib
from pathlib import Path

FAULTS = tomllib.loads(Path("faults.toml").read_text())


def plant(scenario: str, directory: Path) -> None:
    """Copies the installed Python SDK into the directory, and applies the scenario's fault to the copy."""
    fault = FAULTS[scenario]
    shutil.copytree("site/kvstore", directory / "kvstore")
    path = directory / "kvstore" / fault["file"]
    source = path.read_text()
    if source.count(fault["old"]) != 1:
        raise LookupError(f"{fault['old']!r} must occur exactly once in {fault['file']}. Update faults.toml.")
    path.write_text(source.replace(fault["old"], fault["new"]))
