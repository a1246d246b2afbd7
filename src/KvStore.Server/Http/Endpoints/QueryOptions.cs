extern alias sdk;
using Google.Protobuf;
using KvStore.Protocol.V1;
using sdk::KvStore.Client;
using sdk::KvStore.Client.Internal;

namespace KvStore.Server.Http.Endpoints;

/// <summary>Reads the query parameters that several operations share.</summary>
internal static class QueryOptions
{
    private const uint StalenessMillisecondsDefault = 5000;

    public static Consistency ReadConsistency(this RequestTarget target) => target.Text("consistency") switch
    {
        null or "linearizable" => Consistency.Linearizable,
        "quorum" => Consistency.Quorum,
        "follower" => Consistency.Follower,
        "bounded" => Consistency.Bounded,
        "stale" => Consistency.Stale,
        _ => throw ProblemException.Invalid("consistency: expected linearizable, quorum, follower, bounded or stale"),
    };

    public static SnapshotExtent ReadSnapshotExtent(this RequestTarget target) => target.Text("snapshot") switch
    {
        null or "page" => SnapshotExtent.Page,
        "all" => SnapshotExtent.All,
        "range" => SnapshotExtent.Range,
        _ => throw ProblemException.Invalid("snapshot: expected all, page or range"),
    };

    public static uint ReadMaxStaleness(this RequestTarget target) =>
        (uint)(target.Number("maxStalenessMs", uint.MaxValue, min: 1) ?? StalenessMillisecondsDefault);

    public static Fence? ReadFence(this RequestTarget target) =>
        (target.Text("fenceLock"), target.Number("fenceToken", min: 1)) switch
        {
            (null, null) => null,
            ({ } name, { } token) => new Fence { Lock = name, Token = token },
            _ => throw ProblemException.Invalid("a fence needs both fenceLock and fenceToken"),
        };

    public static IndexName ReadIndex(this RequestTarget target) => new()
    {
        Keyspace = target.Keyspace, Name = target.Name,
        Prefix = UnsafeByteOperations.UnsafeWrap(target.Key("prefix") ?? throw ProblemException.Invalid(
            "prefix: the query parameter is required; give the key prefix of the index, such as ?prefix=users/")),
    };

    /// <summary>Returns the keys that have the prefix and lie between the start and the end.</summary>
    public static KvRange ReadInterval(this RequestTarget target) =>
        KeyIntervals.Clip(KvRange.Prefix(target.Key("prefix") ?? []),
            new KvRange(target.Key("start") ?? [], target.Key("end") ?? []));
}
