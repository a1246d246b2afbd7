/** Waits for the given time. If the signal is aborted, throws its reason. */
export async function sleep(milliseconds: number, signal?: AbortSignal): Promise<void> {
  signal?.throwIfAborted();
  await new Promise<void>(resolve => {
    const wake = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", wake);
      resolve();
    };
    const timer = startTimer(wake, milliseconds);
    signal?.addEventListener("abort", wake);
  });
  signal?.throwIfAborted();
}

/** Like `setTimeout`, which would fire at once for a delay that exceeds 32 bits. */
export function startTimer(callback: () => void, milliseconds: number): ReturnType<typeof setTimeout> {
  return setTimeout(callback, Math.min(Math.max(milliseconds, 0), 2 ** 31 - 1));
}

/** Returns a random delay whose upper bound doubles with each failure, up to one second. */
export function backoff(failures: number): number {
  return Math.random() * Math.min(10 * 2 ** failures, 1000);
}

export function anySignal(...signals: (AbortSignal | undefined)[]): AbortSignal {
  return AbortSignal.any(signals.filter(signal => signal !== undefined));
}
