namespace KvStore.Bench.Suite.Overload;

/// <summary>Counts the calls of a load. Each item of a batch is a call. Thread-safe.</summary>
internal sealed class CallCounts
{
    private long _attempted, _refused, _succeeded, _failed, _unknown;

    /// <summary>The attempts of all calls, or 0 if an SDK hides them.</summary>
    public long Attempted => Volatile.Read(ref _attempted);

    /// <summary>The attempts that a node has refused without effect.</summary>
    public long Refused => Volatile.Read(ref _refused);

    public long Succeeded => Volatile.Read(ref _succeeded);

    /// <summary>The calls that have failed after all their retries.</summary>
    public long Failed => Volatile.Read(ref _failed);

    /// <summary>The failed writes whose outcome is unknown.</summary>
    public long Unknown => Volatile.Read(ref _unknown);

    public void AddAttempted(int calls) => Interlocked.Add(ref _attempted, calls);

    public void AddRefused(int calls) => Interlocked.Add(ref _refused, calls);

    public void AddSucceeded(int calls) => Interlocked.Add(ref _succeeded, calls);

    public void AddFailed(int calls, int unknown)
    {
        Interlocked.Add(ref _failed, calls);
        Interlocked.Add(ref _unknown, unknown);
    }
}
