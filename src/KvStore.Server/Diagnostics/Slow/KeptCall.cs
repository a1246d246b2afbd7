using KvStore.Node;
using KvStore.Node.Measures;
using KvStore.Raft;
using KvStore.Server.Telemetry;

namespace KvStore.Server.Diagnostics.Slow;

/// <summary>A slow call in the history. It refers to no request or value.</summary>
/// <param name="Stages">Indexed by <see cref="CallStage"/>.</param>
/// <param name="Lock">The first lock that the call waited for. Its key has been moved to the second element.</param>
internal sealed record KeptCall(ServedCall Call, MonotonicTime End, KeptKey Key, TimeSpan[] Stages,
    (LockConflict Conflict, KeptKey Key)? Lock, NodeErrorCode? Error);
