from collections.abc import AsyncGenerator
from dataclasses import dataclass
from datetime import datetime
from typing import Literal

from ._codec import Decodable, with_codec
from ._job import JobRun
from ._process import log
from ._types import Bytes
from ._wire import Json, bytes_members, milliseconds, read_bytes, segment, to_time
from ._worker import Worker


@dataclass(frozen=True)
class ScheduledJob(Decodable):
    """A job of a scheduler, with its last and next run."""

    id: str
    payload: bytes
    cron: str | None
    """None for a one-off job."""
    time_zone: str | None
    paused: bool
    next_run: datetime
    """The time of the next occurrence. It is in the past if the occurrence is running or overdue."""
    attempts: int
    """The attempts that have started for that occurrence."""
    last_run: datetime | None
    """The time of the last occurrence that has finished."""
    last_error: str | None
    """Why that occurrence has failed in all its attempts, if it has."""
    day_match: Literal["both", "either"] | None = None
    """None unless `cron` restricts both day fields."""
    schedule_error: str | None = None
    """Why the job cannot be scheduled, such as a time zone that the node or the last worker does not know."""

    def _content(self) -> tuple[bytes, str]:
        return self.payload, f"payload of job {self.id}"


@dataclass(frozen=True)
class JobFailure(Decodable):
    """An occurrence of a scheduled job that has used up its attempts."""

    id: str
    payload: bytes
    scheduled_for: datetime
    attempts: int
    reason: str
    """Why the last attempt has failed."""

    def _content(self) -> tuple[bytes, str]:
        return self.payload, f"payload of job {self.id}"


class Scheduler(Worker[JobRun]):
    """Cron jobs and one-off jobs, which all SDKs share under the same name. A job never overlaps itself."""

    _kind = "scheduler"
    _job_type = JobRun

    async def schedule(
        self,
        job_id: str,
        cron: str | None = None,
        *,
        time_zone: str | None = None,
        day_match: Literal["both", "either"] | None = None,
        at: datetime | None = None,
        payload: Bytes = b"",
        missed_runs: Literal["latest", "all", "skip"] | None = None,
        missed_after: float | None = None,
        max_attempts: int | None = None,
        retry_delay: float | None = None,
    ) -> datetime:
        """Creates or replaces a job with either `cron` or `at`, and returns the time of its next run.

        Every process can define the same cron jobs when it starts. Runs that are already due still happen after a
        change, unless a one-off job is moved.

        Args:
            cron: Five fields, or six with seconds first, or a macro such as "@daily".
            time_zone: An id such as "Europe/Berlin". The default is UTC.
            day_match: Whether the day of the month and the day of the week must both match, or either as in crontab.
                A new `cron` that restricts both is refused without it.
            at: The time of a one-off job, which is deleted when it has run.
            payload: Data for the handler, at most 64 KiB.
            missed_runs: Which overdue occurrences run. The default is the latest one.
            missed_after: How late an occurrence may start with "skip". The default is 60.
            max_attempts: The attempts after which an occurrence counts as failed. The default is 5.
            retry_delay: The delay before the second attempt, which then doubles. The default is 10.
        """
        if (cron is None) == (at is None) or (at and (time_zone or day_match)):
            raise ValueError("A job needs either cron with an optional time_zone and day_match, or at.")
        body = bytes_members(payload=payload) | {
            "cron": cron,
            "timeZone": time_zone,
            "dayMatch": day_match,
            "atMs": at and milliseconds(at.timestamp()),
            "missedRuns": missed_runs,
            "missedAfterMs": milliseconds(missed_after),
            "maxAttempts": max_attempts,
            "retryDelayMs": milliseconds(retry_delay),
        }
        result = await self._send("schedule", "PUT", f"/jobs/{segment(job_id)}", body, is_write=True)
        if warning := result.get("warning"):
            log.warning("%s", warning.replace("dayMatch", "day_match"))
        return to_time(result["nextRunMs"])

    async def jobs(self) -> AsyncGenerator[ScheduledJob, None]:
        """Yields the jobs in the order of their ids."""
        query: Json = {"cursor": None}
        while True:
            page = await self._send("list", "GET", "/jobs", None, query)
            for item in page["items"]:
                yield with_codec(_read_job(item), self._transport.codec)
            if not (query := {"cursor": page.get("cursor")})["cursor"]:
                return

    async def failures(self) -> AsyncGenerator[JobFailure, None]:
        """Yields the last failed occurrence of each job, including one-off jobs, until `delete` removes it."""
        query: Json = {"cursor": None}
        while True:
            page = await self._send("list_failures", "GET", "/failures", None, query)
            for item in page["items"]:
                payload, time = read_bytes(item, "payload"), to_time(item["scheduledForMs"])
                failure = JobFailure(item["id"], payload, time, item["attempts"], item["reason"])
                yield with_codec(failure, self._transport.codec)
            if not (query := {"cursor": page.get("cursor")})["cursor"]:
                return

    async def pause(self, job_id: str) -> bool:
        """Keeps workers from starting a job, and returns whether it exists. A running attempt continues."""
        return await self._change("pause", "POST", f"{segment(job_id)}/pause")

    async def resume(self, job_id: str) -> bool:
        """Ends a pause, and returns whether the job exists. `missed_runs` applies to the occurrences meanwhile."""
        return await self._change("resume", "POST", f"{segment(job_id)}/resume")

    async def run_now(self, job_id: str) -> bool:
        """Makes a job due now, even if it is paused, and returns whether it exists."""
        return await self._change("run_now", "POST", f"{segment(job_id)}/run")

    async def delete(self, job_id: str) -> bool:
        """Deletes a job and its failure, and returns whether the job existed. A running attempt cannot complete."""
        return await self._change("delete", "DELETE", segment(job_id))

    async def _change(self, name: str, method: str, path: str) -> bool:
        return bool((await self._send(name, method, f"/jobs/{path}", is_write=True))["count"])


def _read_job(item: Json) -> ScheduledJob:
    return ScheduledJob(
        id=item["id"],
        payload=read_bytes(item, "payload"),
        cron=item.get("cron"),
        time_zone=item.get("timeZone"),
        paused=item["paused"],
        next_run=to_time(item["nextRunMs"]),
        attempts=item["attempts"],
        last_run=to_time(item["lastRunMs"]) if "lastRunMs" in item else None,
        last_error=item.get("lastError"),
        day_match=item.get("dayMatch"),
        schedule_error=item.get("scheduleError"),
    )
