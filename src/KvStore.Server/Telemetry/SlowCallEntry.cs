using KvStore.Node;
using KvStore.Node.Measures;
using KvStore.Raft;

namespace KvStore.Server.Telemetry;

/// <summary>A slow call in the history. It holds no reference to a request or a stored value.</summary>
/// <param name="Stages">Indexed by <see cref="CallStage"/>.</param>
/// <param name="Lock">The first key lock that the call waited for. The lock's key is stored in the tuple's second
/// element instead of in the conflict.</param>
internal sealed record SlowCallEntry(ServedCall Call, MonotonicTime End, TruncatedKey Key, TimeSpan[] Stages,
    (LockConflict Conflict, TruncatedKey Key)? Lock, NodeErrorCode? Error);
