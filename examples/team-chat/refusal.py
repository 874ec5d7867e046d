"""The error for a request that the backend does not accept."""


class Refusal(Exception):
    """The page shows `reason` to the user."""

    def __init__(self, status: int, reason: str) -> None:
        super().__init__(reason)
        self.status, self.reason = status, reason
