"""The default progress callback of long operations."""


def no_progress(step: object) -> None:
    """Ignore a progress report."""
