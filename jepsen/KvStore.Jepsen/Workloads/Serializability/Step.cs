using System.Text.Json.Serialization;

namespace KvStore.Jepsen.Workloads.Serializability;

/// <summary>
/// One operation of a generated call. <see cref="StepGenerator"/> draws it, <see cref="BodySteps"/> or
/// <see cref="OneShotSteps"/> passes it to the SDK, and <see cref="ModelTransaction"/> predicts its result.
/// </summary>
[JsonDerivedType(typeof(Get), nameof(Get))]
[JsonDerivedType(typeof(Scan), nameof(Scan))]
[JsonDerivedType(typeof(Count), nameof(Count))]
[JsonDerivedType(typeof(Query), nameof(Query))]
[JsonDerivedType(typeof(Put), nameof(Put))]
[JsonDerivedType(typeof(Delete), nameof(Delete))]
[JsonDerivedType(typeof(Increment), nameof(Increment))]
[JsonDerivedType(typeof(Update), nameof(Update))]
[JsonDerivedType(typeof(SetTtl), nameof(SetTtl))]
[JsonDerivedType(typeof(Enqueue), nameof(Enqueue))]
[JsonDerivedType(typeof(Branch), nameof(Branch))]
[JsonDerivedType(typeof(Inspect), nameof(Inspect))]
[JsonDerivedType(typeof(Revoke), nameof(Revoke))]
[JsonDerivedType(typeof(Release), nameof(Release))]
[JsonDerivedType(typeof(Acquire), nameof(Acquire))]
[JsonDerivedType(typeof(ListJobs), nameof(ListJobs))]
internal abstract record Step
{
    public sealed record Get(string Key) : Step;

    /// <param name="Limit">The maximum number of keys, or 0 for all.</param>
    public sealed record Scan(KeySpan Keys, int Limit = 0, bool IsReverse = false, bool IsKeysOnly = false,
        int PageSize = 0) : Step;

    public sealed record Count(KeySpan Keys) : Step;

    /// <summary>Lists or counts the records whose indexed number lies between two inclusive bounds.</summary>
    /// <param name="Tenant">The tenant of a per-tenant index, and otherwise null.</param>
    public sealed record Query(GeneratedIndex Index, string? Tenant, int From, int Through, bool IsCount = false,
        bool IsReverse = false, int PageSize = 100, int Pages = 1) : Step;

    public sealed record Put(string Key, string Value, Lifetime Lifetime = default, bool KeepsTtl = false) : Step;

    public sealed record Delete(KeySpan Keys, bool ReturnsPrevious = false) : Step;

    public sealed record Increment(string Key, long Delta, bool IsBlind) : Step;

    /// <param name="Number">The delta, the bound or the new seat.</param>
    /// <param name="Stamp">A number that distinguishes the written value from those of other calls.</param>
    public sealed record Update(string Key, UpdateKind Kind, int Number, int Stamp, Lifetime Lifetime,
        int InitialTtlMs, bool OmitsValue) : Step;

    /// <param name="TtlMs">The new TTL, or 0 to clear it.</param>
    public sealed record SetTtl(string Key, int TtlMs) : Step;

    /// <param name="IsId">Whether the payload is also the job's id, so that it is enqueued only once.</param>
    public sealed record Enqueue(string Payload, bool IsId) : Step;

    /// <summary>A one-shot transaction, or one that is nested in it.</summary>
    public sealed record Branch(Condition[] When, Step[] Then, Step[] Else) : Step;

    /// <summary>A plain get of an existing key, from which the model learns the revisions of its last write.</summary>
    /// <param name="Version">Null if commits are shared, which makes versions unpredictable.</param>
    public sealed record Inspect(string Key, ulong CreateRevision, ulong ModRevision, ulong? Version) : Step;

    public sealed record Revoke(ulong Lease) : Step;

    public sealed record Release(ulong Token) : Step;

    public sealed record Acquire(ulong Token) : Step;

    public sealed record ListJobs : Step;
}

internal enum UpdateKind
{
    Increment,
    BoundedIncrement,
    KeepMinimum,
    KeepMaximum,
    NumberedPut,
    JsonPatch,
    JsonMergePatch,
}

/// <summary>A key's lease or TTL, of which 0 means none.</summary>
internal readonly record struct Lifetime(ulong Lease = 0, int TtlMs = 0)
{
    /// <summary>A TTL that outlasts every run.</summary>
    public const int LongTtlMs = 86_400_000;
}
