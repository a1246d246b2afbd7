import json
import os
import subprocess
import tempfile
from contextlib import ExitStack

from .cluster import PLAIN
from .waiting import TIME_LIMIT, wait_until

PRIMARY_PORT, STANDBY_PORT = PLAIN.base_port + 3, PLAIN.base_port + 4
_BOTH = ["--primary", f"127.0.0.1:{PRIMARY_PORT}", "--endpoints", f"127.0.0.1:{STANDBY_PORT}"]


class Sites:
    """A primary cluster and its standby, with one node each.

    Their ports are fixed, so a scenario that uses them must run in `Lane.SECURE`, which runs one scenario at a time.
    """

    def __init__(self, cleanup: ExitStack) -> None:
        self._cleanup = cleanup
        self._directory = cleanup.enter_context(tempfile.TemporaryDirectory())
        for port in (PRIMARY_PORT, STANDBY_PORT):
            cleanup.callback(self._run, "local", "down", "--wipe", "--directory", port)
            up = ["local", "up", "--nodes", 1, "--base-port", port, "--directory", port]
            # On a busy machine, a node can take longer to start than `local up` waits. Running the command again
            # continues to wait for the same node.
            if self._start(*up).wait():
                self._run(*up)
        primary = f"127.0.0.1:{PRIMARY_PORT}"
        self._backup = self._start("backup", "run", "backup", "--every", "200ms", "--endpoints", primary)
        self._start("standby", "run", "backup", "--endpoints", f"127.0.0.1:{STANDBY_PORT}")

    def wait_for_standby(self) -> None:
        # A verification fails until the standby has loaded its first backup.
        wait_until(self._is_promotable)
        self._run("standby", "verify", "backup", *_BOTH)

    def switch_over(self) -> None:
        self.wait_for_standby()
        self._run("standby", "switchover", "backup", *_BOTH)

    def promote(self, *options: str) -> None:
        self._run("standby", "promote", "backup", "--yes", *options, "--endpoints", f"127.0.0.1:{STANDBY_PORT}")

    def stop_backup(self) -> None:
        self._backup.kill()
        self._backup.wait()

    def close_primary(self) -> None:
        self._run("standby", "close", "--endpoints", f"127.0.0.1:{PRIMARY_PORT}")

    def reopen_primary(self) -> None:
        self._run("standby", "reopen", "--yes", "--endpoints", f"127.0.0.1:{PRIMARY_PORT}")

    def _is_promotable(self) -> bool:
        command = _kvctl("standby", "status", "-o", "json", "--endpoints", f"127.0.0.1:{STANDBY_PORT}")

        return bool(json.loads(subprocess.check_output(command, cwd=self._directory))["promotable"])

    def _start(self, *words: object) -> subprocess.Popen[bytes]:
        command = _kvctl(*words)
        process = self._cleanup.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL, cwd=self._directory))
        self._cleanup.callback(process.kill)
        return process

    def _run(self, *words: object) -> None:
        if code := self._start(*words).wait():
            raise RuntimeError(f"kvctl {words} has exited with code {code}.")


def _kvctl(*words: object) -> list[str]:
    return [os.environ["KVCTL"], "--timeout", f"{TIME_LIMIT}s", *map(str, words)]
