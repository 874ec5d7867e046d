"""The library's errors, as instances of the classes that Celery applications catch."""
# mypy: allow-subclassing-any

import functools
from collections.abc import Callable
from typing import ParamSpec, TypeVar

from celery.exceptions import BackendError
from kombu.exceptions import OperationalError

import parley

P = ParamSpec("P")
T = TypeVar("T")

#: The cluster has not served a request.
OUTAGES = (parley.Unavailable, parley.OutcomeUnknown)


class ParleyError(parley.ParleyError, OperationalError, BackendError):
    """kombu does not retry after this error, unless it is also one of `OUTAGES`."""


class Unavailable(ParleyError, parley.Unavailable): ...


class OutcomeUnknown(ParleyError, parley.OutcomeUnknown): ...


class Full(ParleyError, parley.Full): ...


_CLASSES: dict[type, type[ParleyError]] = {
    parley.ParleyError: ParleyError,
    parley.Unavailable: Unavailable,
    parley.OutcomeUnknown: OutcomeUnknown,
    parley.Full: Full,
}


def translated(function: Callable[P, T]) -> Callable[P, T]:
    @functools.wraps(function)
    def wrapper(*args: P.args, **kwargs: P.kwargs) -> T:
        try:
            return function(*args, **kwargs)
        except parley.ParleyError as error:
            if kind := _CLASSES.get(type(error)):
                raise kind(error.detail, error.status, error.node, error.answer) from None
            raise

    return wrapper
