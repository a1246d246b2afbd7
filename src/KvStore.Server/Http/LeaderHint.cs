using KvStore.Raft;
using KvStore.Server.Access;
using KvStore.Server.Requests;
using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.Server.Http;

/// <summary>
/// The response header that names the leader to which a request was forwarded, and the keys for which a client should
/// ask that node directly (docs/internals/formats/leader-hints.md).
/// </summary>
internal static class LeaderHint
{
    /// <summary>Two bounds in hexadecimal must fit into the 4 KiB that nginx allows for all response headers.</summary>
    private const int BoundBytesMax = 512;

    public const string RequestHeader = "kvstore-accept-leader";

    private const string ResponseHeader = "KvStore-Leader";

    /// <summary>Adds the header if the client has asked for it, and another node has served the key.</summary>
    public static void Add(RequestContext context, HttpBackend backend, string keyspace, ReadOnlySpan<byte> key)
    {
        var (group, leader) = context.Request.ForwardedTo;
        if (leader == NodeId.None || context.Request.Header(RequestHeader) is null) return;
        var map = backend.Ranges.Map;
        if (map.FindKeyspace(keyspace) is not { } found || map.Resolve(found.Id, key) is not { } range
            || range.Group != group || !SpansGroups(map, range)
            || ReadableAround(backend.Gate.ViewOf(context.Caller), keyspace, key) is not { } readable)
            return;
        var keys = Shorten(new KeyBounds(range.Start, range.End).Within(readable));
        var address = backend.Ranges.ClientAddressOf(leader);
        // The web server refuses other characters in a header.
        if (keys?.Contains(key) != true || address.Length == 0 || address.AsSpan().ContainsAnyExceptInRange('!', '~'))
            return;
        context.Request.SetResponseHeader(ResponseHeader, $"{address};{Hex(keys.Value.Start)};{Hex(keys.Value.End)}");
    }

    /// <summary>Within a single group, forwarding relieves the leader of the clients' connections.</summary>
    private static bool SpansGroups(ClusterMap map, RangeDescriptor range)
    {
        var each = map.Resolve(range.Keyspace, [])!;
        while (each.Group == range.Group && !each.End.IsEmpty) each = map.Resolve(range.Keyspace, each.End.Span)!;
        return each.Group != range.Group;
    }

    /// <summary>
    /// Returns the interval around the key that the caller may read, or null. A range's bound is the beginning of a
    /// key, so the header must not contain one from outside this interval.
    /// </summary>
    private static KeyBounds? ReadableAround(KeyView view, string keyspace, ReadOnlySpan<byte> key)
    {
        foreach (var interval in view.Readable(keyspace))
            if (interval.Contains(key)) return interval;
        return null;
    }

    /// <summary>Returns the largest part of the interval with short bounds, or null if there is none.</summary>
    private static KeyBounds? Shorten(KeyBounds keys)
    {
        var end = keys.End[..Math.Min(keys.End.Length, BoundBytesMax)];
        if (keys.Start.Length <= BoundBytesMax) return new KeyBounds(keys.Start, end);
        var start = KeyBounds.Prefix(keys.Start.Span[..BoundBytesMax]).End;
        return start.IsEmpty ? null : new KeyBounds(start, end);
    }

    private static string Hex(ReadOnlyMemory<byte> bound) => Convert.ToHexStringLower(bound.Span);
}
