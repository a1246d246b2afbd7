using KvStore.Shared.Versions;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.Placement;

/// <summary>Records spread prefixes in the cluster map.</summary>
internal static class SpreadPrefixChanges
{
    /// <summary>
    /// The maximum number of spread prefixes per keyspace, and their maximum length. They must never change, because
    /// apply checks them.
    /// </summary>
    public const int PrefixesMax = 1024, PrefixBytesMax = 256;

    public static MapChange Apply(ClusterMap map, SpreadPrefix command)
    {
        if (Refusal(map, command) is { } reason) return MapChange.Refused(reason);
        var keyspace = map.Find(new KeyspaceId(command.KeyspaceId))!;
        var prefix = command.Prefix.Memory;
        if (keyspace.Sharding.IsSpread(prefix.Span)) return MapChange.None();
        var prefixes = keyspace.SpreadPrefixes.Append(prefix).ToList();
        prefixes.Sort((a, b) => a.Span.SequenceCompareTo(b.Span));
        var spread = keyspace with { SpreadPrefixes = prefixes };
        return MapChange.To(
            map.Next(keyspaces: [.. map.Keyspaces.Select(other => other.Id == spread.Id ? spread : other)]));
    }

    /// <summary>Returns why the prefix cannot become a spread prefix, or null if it can or already is one.</summary>
    public static Refusal? Refusal(ClusterMap map, SpreadPrefix command)
    {
        if (!map.Supports(ClusterFeature.SpreadPrefixes))
            return new(RefusalCode.SpreadBeforeVersion3, map.ClusterVersion, ClusterFeature.SpreadPrefixes.Version);
        if (map.Find(new KeyspaceId(command.KeyspaceId)) is not { } keyspace)
            return new(RefusalCode.NoSuchKeyspace, command.KeyspaceId);
        if (keyspace.SplitNever || keyspace.Id == KeyspaceId.System)
            return new(RefusalCode.SpreadInUnsplitKeyspace, keyspace.Name);
        if (keyspace.Colocation == Colocation.Anywhere)
            return new(RefusalCode.SpreadNotNeeded, keyspace.Name);
        var prefix = command.Prefix.Span;
        if (FormatProblem(prefix) is { } problem) return problem;
        var rule = keyspace.Sharding;
        if (rule.IsSpread(prefix)) return null;
        if (!rule.CanSpread(prefix))
            return new(RefusalCode.PrefixInsideUnit, prefix, rule.UnitOf(prefix));
        return keyspace.SpreadPrefixes.Count < PrefixesMax ? null
            : new(RefusalCode.TooManyPrefixes, keyspace.Name, PrefixesMax);
    }

    /// <summary>Returns why the prefix is invalid as a spread prefix in any keyspace, or null.</summary>
    public static Refusal? FormatProblem(ReadOnlySpan<byte> prefix) =>
        prefix.Length > PrefixBytesMax ? new(RefusalCode.PrefixTooLong, prefix.Length, PrefixBytesMax)
        : prefix.EndsWith(ShardingRule.Separator) ? null : new(RefusalCode.PrefixWithoutSlash, prefix);
}
