"""Applies the TLS settings of Redis and AMQP clients, whose names differ by the prefix `ssl_`."""

import os
import ssl
from collections.abc import Mapping
from typing import Any

from .._arguments import warn_once
from .._credentials import tls_context
from . import _names

Options = tuple[tuple[str, Any], ...]


def tls_options(setting: object, url_options: Mapping[str, Any]) -> Options:
    given = dict(setting) if isinstance(setting, Mapping) else {}
    given |= {name: each for name, each in url_options.items() if name.startswith("ssl_")}
    _names.refuse_unknown(given, _names.TLS_OPTIONS, "for TLS")
    options = {"context": setting} if isinstance(setting, ssl.SSLContext) else {}
    for name, value in given.items():
        if name.removeprefix("ssl_") in _names.TLS:
            options[name.removeprefix("ssl_")] = value
        elif value is not None:
            warn_once(f"The TLS option {name} has no effect with Parley.")
    return tuple(options.items())


def make_context(options: Mapping[str, Any]) -> ssl.SSLContext:
    if isinstance(context := options.get("context"), ssl.SSLContext):
        return context
    file, folder, data = map(options.get, ["ca_certs", "ca_path", "ca_data"])
    try:
        if folder or data:
            context = ssl.create_default_context(cafile=file, capath=folder, cadata=data)
        else:
            context = tls_context(file or os.environ.get("PARLEY_CA"))
        if certificate := options.get("certfile"):
            context.load_cert_chain(certificate, options.get("keyfile"), options.get("password"))
        if ciphers := options.get("ciphers"):
            context.set_ciphers(ciphers)
    except OSError as error:
        names = ", ".join(options) or "PARLEY_CA"
        raise ValueError(f"The TLS settings ({names}) cannot be applied: {error}") from error
    if version := options.get("min_version"):
        context.minimum_version = ssl.TLSVersion(int(version))
    if str(options.get("check_hostname")).lower() == "false":
        context.check_hostname = False
    if options.get("cert_reqs") in (ssl.CERT_NONE, "CERT_NONE", "none"):
        warn_once("cert_reqs is CERT_NONE, so any server can pose as a Parley node.")
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context
