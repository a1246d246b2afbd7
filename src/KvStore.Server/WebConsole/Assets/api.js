/** A call that the node has refused, or that got no response. Any other error is a bug in the console. */
export class ApiError extends Error {
  /** @param {number | null} status Null without a response. @param {string} message */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

const timeoutSeconds = 15;

/** Every wait for the network ends here if it fails. @param {unknown} error @returns {never} */
function reportNoResponse(error) {
  throw new ApiError(null, error instanceof DOMException && error.name === "TimeoutError"
    ? `This node is slow or cannot be reached: it has not responded within ${timeoutSeconds} s.`
    : "This node does not respond.");
}

/** @param {string} name @param {Query} query @param {AbortSignal} signal */
async function post(name, query, signal) {
  const response = await fetch(`/console/api/${name}`, {
    method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(query), signal,
  }).catch(reportNoResponse);
  if (response.ok) return response;
  const reason = (await response.text().catch(reportNoResponse)).trim();
  throw new ApiError(response.status, reason || `The request failed with HTTP status ${response.status}.`);
}

/**
 * @template {keyof Responses} Name
 * @param {Name} name @param {Query} query @returns {Promise<Responses[Name]>}
 */
export async function call(name, query = {}) {
  const response = await post(name, query, AbortSignal.timeout(timeoutSeconds * 1000));
  return response.status === 204 ? /** @type {Responses[Name]} */ (undefined)
    : JSON.parse(await response.text().catch(reportNoResponse));
}

/** Returns the Markdown page that has a section for each problem. */
export const runbooks = () => fetch("/console/runbooks.md").then(response => response.text()).catch(reportNoResponse);

/**
 * Reports the changes under a prefix until the stream ends. The first report marks the start of the watch.
 * @param {Query} query @param {AbortSignal} signal @param {(changes: Change[]) => void} report
 */
export async function follow(query, signal, report) {
  const reader = (await post("follow", query, signal)).body?.pipeThrough(new TextDecoderStream()).getReader();
  const read = () => reader?.read().catch(reportNoResponse);
  let pending = "";
  for (let chunk = await read(); chunk?.value; chunk = await read()) {
    const lines = (pending + chunk.value).split("\n");
    pending = lines.pop() ?? "";
    for (const line of lines) report(JSON.parse(line));
  }
}

/** @param {unknown} error */
export const messageOf = error => error instanceof ApiError ? error.message
  : `The console has a script error, which does not affect the cluster. Reload the page. ${error}`;

/** @param {number} milliseconds @returns {Promise<void>} */
export const pause = milliseconds => new Promise(resolve => setTimeout(resolve, milliseconds));
