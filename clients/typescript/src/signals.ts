type Listener = (reason: unknown) => void;

/** Each signal gets one event listener, because Node.js warns of a leak if many calls listen to the same signal. */
const listeners = new WeakMap<AbortSignal, Set<Listener>>();

/** Calls the listener when the signal is aborted, or at once if it already is. Returns a function that removes it. */
export function onAbort(signal: AbortSignal | undefined, listener: Listener): () => void {
  // A lease's signal can abort whenever it is read, so it is read only once.
  const isAborted = signal?.aborted;
  if (isAborted) listener(signal.reason);
  if (!signal || isAborted) return () => undefined;
  const own = listeners.get(signal) ?? new Set<Listener>();
  if (!listeners.has(signal)) {
    listeners.set(signal, own);
    signal.addEventListener("abort", () => own.forEach(each => each(signal.reason)), { once: true });
  }
  own.add(listener);
  return () => own.delete(listener);
}

/**
 * Returns a controller that is aborted with any of the signals. Abort it after use, which detaches it from them.
 * `AbortSignal.any` would keep memory for each use of a long-lived signal, and some test environments lack it.
 */
export function linkedController(...signals: (AbortSignal | undefined)[]): AbortController {
  const controller = new AbortController();
  for (const signal of signals) onAbort(controller.signal, onAbort(signal, reason => controller.abort(reason)));
  return controller;
}

/** Runs `refresh` whenever the application asks the signal for its state. */
export function refreshOnRead(signal: AbortSignal, refresh: () => void): void {
  for (const name of ["aborted", "reason", "throwIfAborted"]) {
    Object.defineProperty(signal, name, {
      get(): unknown {
        refresh();
        return Reflect.get(Object.getPrototypeOf(signal) as object, name, signal);
      },
    });
  }
}
