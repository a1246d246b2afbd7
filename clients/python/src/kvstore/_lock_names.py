from ._call import Call
from ._errors import KvError
from ._process import log
from ._transport import Transport


class LockNames:
    """Finds the names that a client's locks have in the cluster, and warns once if the scope may surprise."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._settings = transport.settings
        self._has_warned = False

    async def resolve(self, name: str) -> str:
        if self._settings.keyspace == "default" or self._settings.lock_scope == "keyspace":
            return self._settings.lock_name(name)
        if not (owns_locks := await self._owns_locks()):
            self._warn_of_sharing()
        return self._settings.lock_name(name, owns_locks=owns_locks)

    def check_job(self, lock: str, *, is_separation_wanted: bool) -> None:
        """Warns if the lock of a job, whose name the node has chosen, is shared with other keyspaces."""
        if self._settings.keyspace == "default" or lock.endswith(f"@{self._settings.keyspace}"):
            return
        if is_separation_wanted:
            self._warn(
                "The jobs of keyspace %s share their locks with other keyspaces despite LockScope=Keyspace, because "
                "their first worker had the scope Cluster. To change that, stop all workers and delete the key "
                "queue/NAME/jobs.lock-scope or scheduler/NAME/lock-scope."
            )
        else:
            self._warn_of_sharing()

    async def _owns_locks(self) -> bool:
        """Asks a node each time, because a keyspace can be dropped and created again with another setting."""
        call = Call("keyspace.describe", "GET", f"{self._transport.keyspace}/settings")
        try:
            return bool((await self._transport.json(call))["ownLocks"])
        except KvError as error:
            # The keyspace does not exist. A proxy's own 404 has another code.
            if error.code == "NOT_FOUND":
                return False
            raise

    def _warn_of_sharing(self) -> None:
        if self._settings.lock_scope is None:
            self._warn(
                "Keyspace %s shares its lock names with other keyspaces, so locks, elections and jobs of the same name "
                "block each other. To separate them, use a new keyspace or set LockScope=Keyspace. To "
                "keep sharing them, set LockScope=Cluster."
            )

    def _warn(self, message: str) -> None:
        if not self._has_warned:
            self._has_warned = True
            log.warning(message, self._settings.keyspace)
