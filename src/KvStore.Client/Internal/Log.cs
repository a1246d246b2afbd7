using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Client.Internal;

/// <summary>All log messages of the SDK.</summary>
internal static partial class Log
{
    [LoggerMessage(1, LogLevel.Error,
        "Ignoring the map of a node of cluster {Found}, because this client uses cluster {Expected}")]
    public static partial void OtherCluster(ILogger logger, string expected, string found);

    [LoggerMessage(9, LogLevel.Warning,
        "Switching to cluster {Successor}, a standby that has been promoted to replace cluster {Previous}")]
    public static partial void Successor(ILogger logger, string previous, string successor);

    [LoggerMessage(2, LogLevel.Warning, "No node returned the cluster map: {Reason}")]
    public static partial void NoMap(ILogger logger, string reason);

    [LoggerMessage(3, LogLevel.Warning,
        "The stream to {Address} closed with {UnansweredCount} operations pending: {Reason}")]
    public static partial void StreamEnded(ILogger logger, string address, int unansweredCount, string reason);

    [LoggerMessage(4, LogLevel.Debug, "Opened client session {Index} in group {Group}")]
    public static partial void SessionOpened(ILogger logger, ulong group, ulong index);

    [LoggerMessage(5, LogLevel.Information, "Client session {Index} of group {Group} has expired")]
    public static partial void SessionExpired(ILogger logger, ulong group, ulong index);

    [LoggerMessage(6, LogLevel.Debug, "Retrying an operation after attempt {Attempt}: {Reason}")]
    public static partial void Retrying(ILogger logger, int attempt, string reason);

    [LoggerMessage(7, LogLevel.Debug, "A call was cancelled by its caller: {Operation} in keyspace {Keyspace}")]
    public static partial void Cancelled(ILogger logger, OperationKind operation, string keyspace);

    [LoggerMessage(8, LogLevel.Warning, "A call was refused for lack of disk space or memory: {Reason}")]
    public static partial void LackOfSpace(ILogger logger, string reason);

    [LoggerMessage(30, LogLevel.Information,
        "A transaction could not reserve its keys after {Conflicts} conflicts and is retried anyway: {Reason}")]
    public static partial void NotReserved(ILogger logger, int conflicts, string reason);

    [LoggerMessage(32, LogLevel.Debug, "A transaction got no turn on a contended key and runs anyway: {Reason}")]
    public static partial void NoTurn(ILogger logger, string reason);

    [LoggerMessage(21, LogLevel.Warning,
        "The lease of lock {Name} could not be revoked and will expire after its TTL: {Reason}")]
    public static partial void LeaseLeft(ILogger logger, string name, string reason);

    [LoggerMessage(20, LogLevel.Warning, "Renewing the leases of group {Group} failed and will be retried: {Reason}")]
    public static partial void KeepAliveFailed(ILogger logger, ulong group, string reason);

    [LoggerMessage(60, LogLevel.Warning, "Index {Name} leaves out all its records. Check the spelling of its fields.")]
    public static partial void IndexIsEmpty(ILogger logger, string name);

    [LoggerMessage(61, LogLevel.Information, "Index {Name} is ready, but reading it has failed with {Error}")]
    public static partial void IndexNotRead(ILogger logger, string name, string error);

    [LoggerMessage(10, LogLevel.Debug, "A watch in group {Group} fails over from node {From} to node {To}")]
    public static partial void WatchFailsOver(ILogger logger, ulong group, ulong from, ulong to);

    [LoggerMessage(11, LogLevel.Debug, "A watch in group {Group} has moved from node {From} to the better node {To}")]
    public static partial void WatchMoved(ILogger logger, ulong group, ulong from, ulong to);

    [LoggerMessage(12, LogLevel.Debug,
        "A watch leaves {Address} after {Silence} without an update; its bookmark interval is {BookmarkMs} ms")]
    public static partial void WatchIsSilent(ILogger logger, string address, TimeSpan silence, uint bookmarkMs);

    [LoggerMessage(40, LogLevel.Warning, "Updating {Name} failed and will be retried: {Reason}")]
    public static partial void RecipeRetry(ILogger logger, string name, string reason);

    // A node logs this too, and its debug bundles hide the text in single quotes.
    [LoggerMessage(70, LogLevel.Warning, "In keyspace {Keyspace}, the job '{Key}' cannot be scheduled: {Reason}")]
    public static partial void JobNotSchedulable(ILogger logger, string? keyspace, string key, string reason);

    [LoggerMessage(71, LogLevel.Warning, "{Warning}")]
    public static partial void AmbiguousSchedule(ILogger logger, string warning);

    [LoggerMessage(41, LogLevel.Error, "An application callback threw an exception: {Callback}")]
    public static partial void CallbackFailed(ILogger logger, string callback, Exception exception);

    [LoggerMessage(42, LogLevel.Warning,
        "The failure of job {Key} could not be recorded, so the job may be retried without its delay: {Reason}")]
    public static partial void RetryDelayNotStored(ILogger logger, string key, string reason);

    [LoggerMessage(43, LogLevel.Warning,
        "Job {Key} reached no worker and could not be put back, so it has lost an attempt: {Reason}")]
    public static partial void AttemptLost(ILogger logger, string key, string reason);

    [LoggerMessage(44, LogLevel.Warning,
        "Queue {Name} delivers jobs without counting their attempts, because the cluster refuses writes ({Reason})")]
    public static partial void AttemptsNotCounted(ILogger logger, string name, KvErrorReason reason);

    [LoggerMessage(45, LogLevel.Warning,
        "Lock {Name} is used with keyspace {Keyspace}, which shares its lock names with other keyspaces, so workers "
        + "and recipes of the same name block each other. To separate them, use a new keyspace with its own locks "
        + "or set LockScope=Keyspace. To keep sharing them, set LockScope=Cluster.")]
    public static partial void LockShared(ILogger logger, string name, string keyspace);

    [LoggerMessage(46, LogLevel.Warning,
        "This worker has LockScope={Own}, but uses the scope {Recorded} that the first worker has recorded. To change "
        + "the scope, stop all workers and delete the key {Key}.")]
    public static partial void LockScopeOverridden(ILogger logger, KvLockScope own, KvLockScope recorded, string key);

    [LoggerMessage(47, LogLevel.Warning,
        "This worker may not use the key {Key}, so it follows its own LockScope, and a worker with another scope can "
        + "hold the same job. Give its role the permission readwrite on that key.")]
    public static partial void LockScopeDenied(ILogger logger, string key);

    [LoggerMessage(48, LogLevel.Warning, "Job {Job} is skipped for a minute, because its key is lost: {Reason}")]
    public static partial void JobUnreadable(ILogger logger, string job, string reason);
}
