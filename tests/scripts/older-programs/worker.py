"""A queue worker for the Python SDK of the previous release. Any failed call ends the process."""

import sys

import kvstore


def run_next_job(kv: kvstore.Client) -> None:
    with kv.queue("python").take(wait=60) as job:
        if job:
            job.complete(lambda tx: tx.put(f"done/{job.text}", f"{kv.index('users/', 'email').count()} users"))


with kvstore.Client(sys.argv[1], timeout=60) as client:
    while True:
        run_next_job(client)
