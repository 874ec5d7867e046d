"""Chooses how many bytes of an image one request carries."""

FIRST_SIZE, _MIN_SIZE, _MAX_SIZE = 1 << 20, 64 << 10, 8 << 20


class Pace:
    """Large requests save round trips, but each one must end well within the timeout.

    Sizes are powers of two, so that they fill the pieces of 1 MiB in which a node stores an image.
    """

    def __init__(self, timeout: float, fixed_size: int | None = None) -> None:
        self.size = fixed_size or FIRST_SIZE
        self._is_fixed = fixed_size is not None
        self._timeout = timeout
        self._limit = _MAX_SIZE

    def can_shrink(self, count: int) -> bool:
        """True if a request of `count` bytes would be smaller after a failure."""
        return not self._is_fixed and count > _MIN_SIZE

    def on_success(self, count: int, seconds: float) -> None:
        if self._is_fixed:
            return
        rate = count / max(seconds, 1e-6)
        # Between these two bounds the size stays, so that a slow disk does not shrink it.
        if seconds > self._timeout / 4:
            self.size = min(self.size, _round_down(rate * self._timeout / 4))
        else:
            fitting = _round_down(rate * min(2, self._timeout / 8))
            self.size = max(self.size, min(fitting, self._limit))

    def on_failure(self, count: int, is_too_large: bool = False) -> None:
        """A proxy may just close the connection of a large request, so any failure counts."""
        if self.can_shrink(count):
            smaller = _round_down(count - 1)
            self.size = min(smaller, FIRST_SIZE)
            self._limit = self.size if is_too_large else min(self._limit, max(smaller, FIRST_SIZE))


def _round_down(count: float) -> int:
    return 1 << (max(int(count), _MIN_SIZE).bit_length() - 1)
