import type { BytesMember } from "./bytes.js";
import { JobContent } from "./job.js";

/** @internal */
export type DeadLetterJson = BytesMember<"payload"> & { id: string; attempts: number; reason: string };

/** A job that has used all its attempts. It stays until it is retried or deleted. */
export class DeadLetter extends JobContent {
  readonly attempts: number;
  /** Why the last attempt failed. */
  readonly reason: string;

  /** @internal */
  constructor(json: DeadLetterJson) {
    super(json);
    this.attempts = json.attempts;
    this.reason = json.reason;
  }
}
