"""The Request class of a task in reported.py."""

from typing import Any

from celery.worker.request import Request
from reported import note


class NotingRequest(Request):
    def on_failure(self, *args: Any, **kwargs: Any) -> None:
        super().on_failure(*args, **kwargs)
        note("request", self.id + " request")
