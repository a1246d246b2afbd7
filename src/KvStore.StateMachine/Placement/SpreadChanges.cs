using KvStore.Shared.Versions;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Transactions;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// Records spread prefixes in the cluster map. The error messages are part of the state hash, so their wording must
/// never change.
/// </summary>
internal static class SpreadChanges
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
    public static string? Refusal(ClusterMap map, SpreadPrefix command)
    {
        if (!map.Supports(ClusterFeature.SpreadPrefixes))
            return $"the cluster version is {map.ClusterVersion}, but spreading a prefix requires version "
                + $"{ClusterFeature.SpreadPrefixes.Version}: run kvctl cluster upgrade";
        if (map.Find(new KeyspaceId(command.KeyspaceId)) is not { } keyspace)
            return $"keyspace {command.KeyspaceId} does not exist";
        if (keyspace.SplitNever || keyspace.Id == KeyspaceId.System)
            return $"the keyspace '{keyspace.Name}' is never split, so its prefixes cannot be spread";
        if (keyspace.Colocation == Colocation.Anywhere)
            return $"the keyspace '{keyspace.Name}' can already be split at any key, so no prefix needs to be spread";
        var prefix = command.Prefix.Span;
        if (FormatProblem(prefix) is { } problem) return problem;
        var rule = keyspace.Sharding;
        if (rule.IsSpread(prefix)) return null;
        if (!rule.CanSpread(prefix))
            return $"the prefix {KeyText.Of(prefix)} is inside the colocation unit {KeyText.Of(rule.UnitOf(prefix))}; "
                + "spread that unit first";
        return keyspace.SpreadPrefixes.Count < PrefixesMax ? null
            : $"the keyspace '{keyspace.Name}' has reached its limit of {PrefixesMax} spread prefixes; store such "
            + "data in a keyspace that is sharded anywhere";
    }

    /// <summary>Returns why the prefix is invalid as a spread prefix in any keyspace, or null.</summary>
    public static string? FormatProblem(ReadOnlySpan<byte> prefix) =>
        prefix.Length > PrefixBytesMax ? $"the prefix has {prefix.Length} bytes; the limit is {PrefixBytesMax}"
        : prefix.EndsWith(ShardingRule.Separator) ? null : $"the prefix {KeyText.Of(prefix)} must end with '/'";
}
