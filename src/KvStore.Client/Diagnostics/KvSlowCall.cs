using KvStore.Protocol.Surveys;

namespace KvStore.Client.Diagnostics;

/// <summary>A slow call, or a slow batch of a session. The times of its six stages add up to its duration.</summary>
public sealed class KvSlowCall
{
    private readonly SlowCallExplanation _call;

    internal KvSlowCall(SlowCallExplanation call) => _call = call;

    /// <summary>When the call ended, by the clock of this machine.</summary>
    public DateTimeOffset Time => _call.Time;

    /// <summary>The node that served the call.</summary>
    public ulong Node => _call.Node;

    /// <summary>The group of the call's first key.</summary>
    public ulong Group => _call.Record.Group;

    /// <summary>The first operation, such as <c>put</c>, named as in the metrics.</summary>
    public string Operation => _call.Record.Operation;

    /// <summary>The number of operations that were served together.</summary>
    public int BatchSize => (int)_call.Record.BatchSize;

    /// <summary>The first key.</summary>
    public KvReportedKey Key => KvReportedKey.From(_call.Record.Key);

    /// <summary>The caller's user, or an empty string for an anonymous caller.</summary>
    public string User => _call.Record.User;

    /// <summary>The caller's IP address.</summary>
    public string Client => _call.Record.Client;

    /// <summary>The error code, such as <c>UNAVAILABLE</c>, or null if the call succeeded.</summary>
    public string? Error => _call.Record.Error is { Length: > 0 } code ? code : null;

    /// <summary>The time from the call's arrival at the node until its response.</summary>
    public TimeSpan Duration => _call.Duration;

    /// <summary>The time spent waiting to be appended to the log, or waiting for a range that was moving.</summary>
    public TimeSpan Queue => TimeSpan.FromMicroseconds((double)_call.Record.QueueUs);

    /// <summary>The time spent waiting for key locks or for a turn on a contended key.</summary>
    public TimeSpan LockWait => TimeSpan.FromMicroseconds((double)_call.Record.LockWaitUs);

    /// <summary>The wait for the leader's own disk.</summary>
    public TimeSpan Sync => TimeSpan.FromMicroseconds((double)_call.Record.SyncUs);

    /// <summary>The wait for other replicas, and for the other groups of a transaction.</summary>
    public TimeSpan Replication => TimeSpan.FromMicroseconds((double)_call.Record.ReplicationUs);

    /// <summary>The time from the commit until the state machine had applied the log.</summary>
    public TimeSpan Apply => TimeSpan.FromMicroseconds((double)_call.Record.ApplyUs);

    /// <summary>The time for reading the keys of a read, and for preparing the response.</summary>
    public TimeSpan Other => TimeSpan.FromMicroseconds((double)_call.Record.OtherUs);

    /// <summary>The lock holder that the call waited for longest, or null.</summary>
    public KvLockHolder? Lock => _call.Record.Lock is { } held ? new KvLockHolder(held) : null;

    /// <summary>The nodes whose slow disks explain the longest stage.</summary>
    public IReadOnlyList<ulong> SlowDisks => _call.SlowDisks;

    /// <summary>
    /// A human-readable description of the likely cause of the longest stage. The wording may change.
    /// </summary>
    public string Cause => _call.Cause;
}
