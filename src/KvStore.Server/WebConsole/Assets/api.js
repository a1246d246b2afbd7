export class ApiError extends Error {
  /** @param {number} status @param {string} message */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/** @param {string} name @param {Query} query @param {AbortSignal} signal */
async function post(name, query, signal) {
  const response = await fetch(`/console/api/${name}`, {
    method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(query), signal,
  });
  if (!response.ok) throw new ApiError(response.status, (await response.text()).trim());
  return response;
}

/**
 * @template {keyof Responses} Name
 * @param {Name} name @param {Query} query @returns {Promise<Responses[Name]>}
 */
export async function call(name, query = {}) {
  const response = await post(name, query, AbortSignal.timeout(15_000));
  return response.status === 204 ? /** @type {Responses[Name]} */ (undefined) : response.json();
}

/**
 * Reports the changes under a prefix until the stream ends. The first report marks the start of the watch.
 * @param {Query} query @param {AbortSignal} signal @param {(changes: Change[]) => void} report
 */
export async function follow(query, signal, report) {
  const reader = (await post("follow", query, signal)).body?.pipeThrough(new TextDecoderStream()).getReader();
  let pending = "";
  for (let chunk = await reader?.read(); chunk?.value; chunk = await reader?.read()) {
    const lines = (pending + chunk.value).split("\n");
    pending = lines.pop() ?? "";
    for (const line of lines) report(JSON.parse(line));
  }
}

/** @param {unknown} error */
export const messageOf = error => error instanceof ApiError ? error.message : "This node does not respond.";

/** @param {number} milliseconds @returns {Promise<void>} */
export const pause = milliseconds => new Promise(resolve => setTimeout(resolve, milliseconds));
