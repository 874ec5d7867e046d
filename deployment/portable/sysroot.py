"""Installs conda-forge's glibc, to link against: sysroot.py VERSION DIRECTORY"""

import asyncio
import os
import platform
import sys

import rattler


async def install(version: str, directory: str) -> None:
    package = f"sysroot_linux-{platform.machine().removeprefix('x86_')}={version}"
    host = rattler.VirtualPackage.detect()
    records = await rattler.solve(["conda-forge"], [package], virtual_packages=host)
    await rattler.install(records, directory, show_progress=False)


asyncio.run(install(*sys.argv[1:]))
# Rattler's threads may still be releasing Python objects, and crash if the interpreter shuts down.
os._exit(0)
