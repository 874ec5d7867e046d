"""Converts the priority of a task to that of a job, of which 9 is the highest."""

import bisect
from typing import Any

HIGHEST = 9
#: kombu's default for `priority_steps`.
_REDIS_STEPS = [0, 3, 6, 9]


class Priorities:
    def __init__(self, options: dict[str, Any]) -> None:
        """Removes its options from `options`."""
        switch, steps = options.pop("redis_priorities", None), options.pop("priority_steps", None)
        #: 0 is the highest priority, not 9. Only Redis has steps, so they imply its order.
        self.is_reversed = steps is not None if switch is None else is_on(switch)
        if steps is not None and not self.is_reversed:
            raise ValueError(
                "priority_steps makes 0 the highest priority, but redis_priorities is off."
                " Remove one of them."
            )
        self._steps = list(range(HIGHEST + 1)) if steps is None else _parse_steps(steps)
        is_custom = steps is not None and len(self._steps) > 1 and self._steps != _REDIS_STEPS
        self._must_span_queues = is_custom and switch is None

    def of_job(self, priority: int, max_priority: int) -> int:
        """`priority` is from 0 to 9. `max_priority` is the queue's, which Redis ignores."""
        if not self.is_reversed:
            return min(priority, max_priority)
        # As in kombu, a priority below the first step gets the last one.
        return max(HIGHEST - self._steps[bisect.bisect(self._steps, priority) - 1], 0)

    def check_consumer(self, queues: list[str]) -> None:
        """Redis compares the priorities of all queues of a worker. A receive names one queue."""
        if self._must_span_queues and len(queues) > 1:
            raise ValueError(
                f"priority_steps would order the tasks of the queues {', '.join(queues)} together,"
                " but Parley orders each queue by itself. Run a worker for each queue, or set"
                " redis_priorities to True if that order is enough."
            )


def is_on(switch: object) -> bool:
    """A value from a URL or a variable is a string."""
    return str(switch).lower() not in ("", "0", "false", "no", "off")


def _parse_steps(given: Any) -> list[int]:
    try:
        steps = [int(each) for each in (given.split(",") if isinstance(given, str) else given)]
    except (TypeError, ValueError):
        steps = []
    if not steps or steps != sorted(steps) or steps[0] < 0:
        raise ValueError(f"priority_steps must be ascending numbers from 0 up, not {given!r}.")
    return steps
