"""`python -m parley --version` prints the installed version."""

import argparse

from ._routes import VERSION

parser = argparse.ArgumentParser("python -m parley", description="The Python client for Parley.")
parser.add_argument("--version", action="version", version=f"parley-client {VERSION}")
parser.parse_args()
parser.print_help()
