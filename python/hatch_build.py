"""Adds the command to the wheel. It builds that with Go, or takes it from the archive of tools/package that KITH_ARCHIVE names."""

import os
import re
import shutil
import subprocess
import sys
import sysconfig
import tarfile
import tempfile
import zipfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

# The command is linked statically on Linux, so it runs with any C library. Go sets the oldest macOS.
PLATFORMS = {
    "linux_amd64": "manylinux_2_17_x86_64.musllinux_1_1_x86_64",
    "linux_arm64": "manylinux_2_17_aarch64.musllinux_1_1_aarch64",
    "darwin_amd64": "macosx_13_0_x86_64",
    "darwin_arm64": "macosx_13_0_arm64",
    "windows_amd64": "win_amd64",
    "windows_arm64": "win_arm64",
}


class CommandHook(BuildHookInterface):
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        self._work = tempfile.TemporaryDirectory()
        work = Path(self._work.name)
        if archive := os.environ.get("KITH_ARCHIVE"):
            platform, command, licenses = unpack(Path(archive), work)
        else:
            platform, command, licenses = build(Path(self.root).parent, work)
        prefix = f"kith_p2p-{self.metadata.version}"
        build_data["force_include"][str(command)] = f"{prefix}.data/scripts/{command.name}"
        build_data["force_include"][str(licenses)] = f"{prefix}.dist-info/licenses/LICENSE"
        build_data["tag"], build_data["pure_python"] = f"py3-none-{platform}", False

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        self._work.cleanup()


def build(repository: Path, work: Path) -> tuple[str, Path, Path]:
    """Returns the platform, the command and the licenses for this machine."""
    if not (repository / "go.mod").is_file():
        sys.exit(f"kith-p2p: {repository} is not Kith's repository; install its directory python without moving it, or install a wheel")
    if not (go := shutil.which("go")):
        sys.exit("kith-p2p: building the command kith needs Go, which is not on the PATH; install Go, or install a wheel")
    command = work / ("kith.exe" if sys.platform == "win32" else "kith")
    env = os.environ | {"CGO_ENABLED": "0", "GOWORK": "off", "GOOS": "", "GOARCH": ""}
    subprocess.run([go, "build", "-trimpath", "-ldflags=-s -w", "-o", command, "./cmd/kith"], cwd=repository, env=env, check=True)
    return re.sub(r"[-.]", "_", sysconfig.get_platform()), command, repository / "LICENSE"


def unpack(archive: Path, work: Path) -> tuple[str, Path, Path]:
    """Returns the platform, the command and the licenses of an archive."""
    target = next((target for target in PLATFORMS if f"_{target}." in archive.name), None)
    if target is None:
        sys.exit(f"kith-p2p: the name of {archive} has none of the systems {', '.join(PLATFORMS)}")
    command, licenses = work / ("kith.exe" if target.startswith("windows") else "kith"), work / "LICENSE"
    command.write_bytes(read(archive, f"bin/{command.name}"))
    command.chmod(0o755)
    licenses.write_bytes(read(archive, "share/doc/kith/copyright"))
    return PLATFORMS[target], command, licenses


def read(archive: Path, name: str) -> bytes:
    if archive.suffix == ".zip":
        with zipfile.ZipFile(archive) as files:
            return files.read(name)
    with tarfile.open(archive) as files:
        return files.extractfile(name).read()
