from datetime import UTC, datetime, timedelta
from typing import Any

import kvstore
from kvstore import op, update

from .calling import collect, done
from .commands import TTL, Commands


def unix_ms(time: datetime | None) -> int | None:
    return round(time.timestamp() * 1000) if time else None


class JobCommands(Commands):
    """Adds the commands for job ids and schedulers."""

    async def create_keyspace_with_shared_locks(self, name: str) -> None:
        await done(self.kv.create_keyspace(name, own_locks=False))

    async def drop_keyspace_keeping_grants(self, name: str) -> None:
        await done(self.kv.drop_keyspace(name, keep_grants=True))

    async def work_without_awaiting(self, queue: str, deliveries: int) -> None:
        seen = []

        async def handle(job: Any) -> None:
            async def effects(tx: Any) -> None:
                await tx.get(queue)
                if job.text == "bad":
                    raise RuntimeError("no ink")
                tx.update(f"{queue}/done", update.increment())

            seen.append(job.id)
            if len(seen) == deliveries:
                self.stop.set()
            job.complete(effects)

        await self.kv.queue(queue, kvstore.JobPolicy(ttl=TTL, max_attempts=1)).work(handle, stop=self.stop)

    async def try_enqueue(self, queue: str, job: str, payload: str, delay: float | None = None) -> Any:
        not_before = delay and datetime.now(UTC) + timedelta(seconds=delay)
        return await done(self.kv.queue(queue).try_enqueue(job, payload, not_before=not_before))

    async def try_enqueue_in_transaction(self, queue: str, jobs: list[str]) -> Any:
        async def body(tx: Any) -> list[bool]:
            return [await done(tx.try_enqueue(queue, job, "job")) for job in jobs]

        return await done(self.kv.transaction(self.callback(body)))

    async def commit_job(self, queue: str, job: str, if_absent: bool) -> Any:
        operation = op.try_enqueue(queue, job, "job") if if_absent else op.enqueue(queue, "job", job_id=job)
        return (await done(self.kv.commit(then=[op.put(queue, job), operation]))).results[1].id

    async def complete_with_successors(self, queue: str, jobs: list[str]) -> list[bool]:
        added: list[bool] = []

        async def effects(tx: Any) -> None:
            added[:] = [await done(tx.try_enqueue(queue, job, "job")) for job in jobs]

        await done(self.held[queue].complete(self.callback(effects)))
        return added

    async def enqueue_in_transaction(self, queue: str, job: str, payload: str) -> None:
        async def body(tx: Any) -> None:
            tx.put(queue, payload)
            tx.enqueue(queue, payload, job_id=job)

        await done(self.kv.transaction(self.callback(body)))

    async def cancel_job(self, queue: str, job: str) -> Any:
        return await done(self.kv.queue(queue).cancel(job))

    async def schedule(
        self, name: str, job: str, cron: str, time_zone: str | None = None, runs_all: bool = False
    ) -> Any:
        options = {"time_zone": time_zone, "missed_runs": "all" if runs_all else None, "max_attempts": 1}
        return unix_ms(await done(self.kv.scheduler(name).schedule(job, cron, **options)))

    async def schedule_days(self, name: str, job: str, cron: str, day_match: Any) -> Any:
        return unix_ms(await done(self.kv.scheduler(name).schedule(job, cron, day_match=day_match)))

    async def schedule_states(self, name: str) -> Any:
        return [[job.cron, job.day_match, job.schedule_error] for job in await collect(self.kv.scheduler(name).jobs())]

    async def scheduled_jobs(self, name: str) -> Any:
        return [
            [job.id, job.cron, job.time_zone, job.paused, unix_ms(job.next_run), unix_ms(job.last_run), job.last_error]
            for job in await collect(self.kv.scheduler(name).jobs())
        ]

    async def schedule_once(self, name: str, job: str, at: int, payload: str) -> None:
        time = datetime.fromtimestamp(at / 1000, UTC)
        await done(self.kv.scheduler(name).schedule(job, at=time, payload=payload, max_attempts=1))

    async def failed_runs(self, name: str) -> Any:
        return [
            [failure.id, failure.text, unix_ms(failure.scheduled_for), failure.attempts, failure.reason]
            for failure in await collect(self.kv.scheduler(name).failures())
        ]

    async def pause_job(self, name: str, job: str) -> Any:
        return await done(self.kv.scheduler(name).pause(job))

    async def resume_job(self, name: str, job: str) -> Any:
        return await done(self.kv.scheduler(name).resume(job))

    async def run_job_now(self, name: str, job: str) -> Any:
        return await done(self.kv.scheduler(name).run_now(job))

    async def delete_job(self, name: str, job: str) -> Any:
        return await done(self.kv.scheduler(name).delete(job))

    async def take_run(self, name: str, wait: float = 0) -> Any:
        run = await self.hold(name, self.kv.scheduler(name, ttl=TTL).take(wait=wait))
        return run and {"id": run.id, "attempt": run.attempt, "scheduled_for": unix_ms(run.scheduled_for)}

    async def fail_run(self, name: str, reason: str) -> None:
        await self.fail(name, reason)

    async def work_one_run(self, name: str) -> Any:
        seen = []

        async def handle(run: Any) -> None:
            seen.append(run.id)
            self.stop.set()
            await self.complete_with_effects(name, run)

        await done(self.kv.scheduler(name, ttl=TTL).work(self.callback(handle), stop=self.stop))
        return seen[0]
