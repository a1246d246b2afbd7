from typing import Any

from .calling import done, first
from .open_transactions import OpenTransactionCommands


class DefaultCommands(OpenTransactionCommands):
    """Adds the manual's simplest examples, which pass no option."""

    async def put_with_default_lease(self, key: str) -> Any:
        lease = await self.hold(key, self.kv.lease())
        await self.put(key, "here", lease=lease.id)
        value = await self.get(key)
        await self.release(key)
        return value

    async def put_with_default_lock(self, name: str, value: str) -> None:
        await self._put_fenced(name, value, self.kv.lock(name))

    async def put_as_default_leader(self, name: str, value: str) -> None:
        await self._put_fenced(name, value, self.kv.election(name).campaign(value))

    async def complete_default_job(self, queue: str) -> Any:
        job = await self.hold(queue, self.kv.queue(queue).take())
        await done(job.complete())
        await self.release(queue)
        return job.text

    async def work_default_job(self, queue: str) -> Any:
        seen = []

        async def handle(job: Any) -> None:
            seen.append(job.text)
            self.stop.set()

        await done(self.kv.queue(queue).work(self.callback(handle), stop=self.stop))
        return seen[0]

    async def complete_default_run(self, name: str, job: str) -> Any:
        scheduler = self.kv.scheduler(name)
        await done(scheduler.schedule(job, "0 3 * * *"))
        await done(scheduler.run_now(job))

        run = await self.hold(name, scheduler.take())
        await done(run.complete())
        await self.release(name)
        return run.id

    async def first_default_change(self, prefix: str) -> Any:
        change = await first(await self.hold(prefix, self.kv.watch(prefix)))
        return [change.entry.key.decode(), change.entry.text]

    async def _put_fenced(self, name: str, value: str, manager: Any) -> None:
        held = await self.hold(name, manager)
        await done(self.kv.put(name, value, fence=held.fence))
        await self.release(name)
