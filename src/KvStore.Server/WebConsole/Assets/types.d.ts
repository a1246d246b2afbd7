// The JSON of /console/api/, as the records in the parent folder define it. Bytes are base64.
type Base64 = string;

interface Query {
  keyspace?: string; key?: Base64; from?: Base64; value?: Base64; revision?: string; name?: string; password?: string;
  token?: string; conditions?: QueryCondition[]; descending?: boolean;
  ttlMs?: number | null; node?: string; order?: TopOrder; kind?: string; minutes?: number;
  prefix?: string; id?: string; all?: boolean; count?: number;
}
interface Session {
  node: number; user: string | null; maySignOut: boolean; maySeeCluster: boolean; maySeeUsers: boolean;
  whyKeysAreHidden: string | null; whyReadOnly: string | null; keyspaces: string[];
}
interface Problem {
  isCritical: boolean; text: string; evidence: string; effect: string; remedy: string; command: string;
  runbook: string | null; nodes: number[];
}
interface Link { from: number; to: number; condition: string; ms: number | null; relay: number | null }
interface NodeInfo {
  id: number; zone: string; address: string; health: string; state: string; version: string | null;
  uptimeMs: number | null; leaders: number; replicas: number; diskFreeBytes: number | null;
  region: string; roundTrips: { node: number; ms: number }[]; memory: NodeMemory | null;
}
interface NodeMemory { limitBytes: number; usedBytes: number; level: number; uses: { name: string; bytes: number }[] }
interface Replica { node: number; role: string; lag: number | null }
interface Group { id: number; leader: number | null; keys: number | null; replicas: Replica[] }
interface Overview {
  problems: Problem[]; nodes: NodeInfo[]; groups: Group[]; activities: { text: string; progress: number | null }[];
  clusterVersion: number; backupAgeSeconds: number | null; fullBackupAgeSeconds: number | null;
  certificateSeconds: number | null; standby: Standby | null; links: Link[];
}
interface Standby { role: string; sourceClusterId: string; appliedAt: string | null; lagSeconds: number | null }
interface Chart { title: string; summary: string; svg: string }
interface RangeInfo {
  id: number; keyspace: string; start: Base64; end: Base64; group: number; leader: number; keys: number | null;
  bytes: number | null; operationsPerSecond: number | null; movingToGroup: number | null;
}
interface KeyVersion { value: Base64; revision: string; version: number; lease: string | null; ttlMs: number }
interface KeySize { key: Base64; keys: number; bytes: number; indexBytes: number; isEstimated: boolean }
interface Change { key: Base64; isDelete: boolean; revision: string }
interface IndexFieldInfo {
  pointer: string; type: string; lowercase: boolean; each: boolean; fold: boolean; required: boolean;
  segments: number; subprefix: string;
}
interface IndexInfo {
  keyspace: string; prefix: Base64; name: string; fields: IndexFieldInfo[]; isUnique: boolean;
  state: "Building" | "Ready" | "Failed" | "Dropping"; recordsIndexed: number; recordsEstimate: number;
  failure: string | null;
}
interface QueryCondition { is: string; value: string }
interface ListedRecord { key: Base64; value: Base64 | null; size: number }
interface RecordPage { records: ListedRecord[]; next: Base64 | null }
interface LeaseInfo { id: string; ttlMs: number | null; remainingMs: number | null }
interface ListedLock {
  name: string; holder: LeaseInfo | null; value: Base64; token: string; waitingCount: number; waiting: string[];
}
interface QueueCounts { ready: number; running: number; delayed: number; deadLetters: number }
interface QueuedJob { id: string; payload: Base64; attempts: number; dueAt: string | null }
interface DeadLetter { id: string; payload: Base64; attempts: number; reason: string }
interface SchedulerCounts { name: string; jobs: number; failures: number }
interface ScheduledJob {
  name: string; problem: string | null; cron: string | null; timeZone: string | null; isPaused: boolean;
  nextRun: string | null; lastRun: string | null; attempts: number; payload: Base64;
}
interface JobFailure { name: string; reason: string; scheduledFor: string | null; attempts: number; payload: Base64 }
interface Role {
  name: string; admin: string[]; permissions: { keyspace: string; start: Base64; end: Base64; access: string }[];
}
interface MissingNode { node: number; detail: string }
interface ReportedKey { keyspace: string; key: Base64 | null; isTruncated: boolean }
type TopOrder = "Operations" | "Bytes" | "LockWait";
interface Rates { operations: number; bytes: number; lockWaits: number; lockWaitMs: number }
interface KeyRates { key: ReportedKey; rates: Rates }
interface CallerRates { name: string; rates: Rates }
interface Top {
  total: Rates; keys: KeyRates[]; prefixes: KeyRates[]; users: CallerRates[]; clients: CallerRates[];
  contendedKeys: KeyRates[]; largestPrefixes: { prefix: ReportedKey; keys: number; bytes: number; indexBytes: number }[];
  sizesMissing: boolean; missing: MissingNode[];
}
interface SlowCall {
  time: string; node: number; operation: string; batchSize: number; key: ReportedKey; user: string; client: string;
  stagesMs: number[]; cause: string; error: string;
}
interface Slow {
  calls: SlowCall[]; omitted: number; thresholdMs: number | null; missing: MissingNode[];
  disks: { node: number; syncs: number; longestMs: number; last: string; isStalled: boolean }[];
  heldLocks: { kind: string; id: string; key: ReportedKey; user: string | null; client: string | null; heldMs: number }[];
}
interface ClusterEvent { time: string; kind: string; node: number | null; group: number | null; message: string }

interface Responses {
  "session": Session;
  "sign-in": undefined;
  "sign-out": undefined;
  "overview": Overview;
  "charts": Chart[];
  "top": Top;
  "slow": Slow;
  "events": { events: ClusterEvent[]; omitted: number; missing: MissingNode[] };
  "inspect": { settings: { name: string; value: string }[]; log: { time: string; text: string }[] };
  "ranges": RangeInfo[];
  "keys": { items: { key: Base64; isFolder: boolean }[]; next: Base64 | null };
  "key-sizes": { total: KeySize | null; items: KeySize[]; missing: MissingNode[] };
  "key": { versions: KeyVersion[] };
  "records": RecordPage;
  "query-index": RecordPage;
  "count": number;
  "write": boolean;
  "delete-prefix": { isDeleted: boolean; keys: number };
  "indexes": IndexInfo[];
  "locks": { locks: ListedLock[]; leases: LeaseInfo[]; isTruncated: boolean };
  "queues": { queues: { name: string; counts: QueueCounts | null }[]; isTruncated: boolean };
  "queue": { counts: QueueCounts | null; jobs: { state: string; job: QueuedJob }[]; deadLetters: DeadLetter[] };
  "schedulers": { schedulers: SchedulerCounts[]; isTruncated: boolean };
  "scheduler": { counts: SchedulerCounts; jobs: ScheduledJob[]; next: string | null; failures: JobFailure[] };
  "queue-ages": Record<string, number>;
  "requeue-dead-letters": number;
  "delete-dead-letters": number;
  "users": { users: { name: string; roles: string[]; hasPassword: boolean }[]; roles: Role[] };
}

type Child = Node | string | null | undefined | false;

interface Page {
  path: string;
  title: string;
  /** A page with a parent has no entry of its own in the navigation. */
  parent?: string;
  open(view: View): Node;
  allowed(session: Session): boolean;
}

/** What a page receives when it is opened. */
interface View {
  session: Session;
  /** The values are binary strings. */
  parameters: URLSearchParams;
  /** Aborted when the user leaves the page. */
  signal: AbortSignal;
  /** Runs a task, and shows its error or the age of its data in the header. Returns whether it succeeded. */
  load(task: () => Promise<void>): Promise<boolean>;
  /** Loads now, and then repeatedly while the page is visible. */
  poll(milliseconds: number, task: () => Promise<void>): void;
}
