using KvStore.Backup.Clusters;
using KvStore.Backup.Files;
using KvStore.Client;

namespace KvStore.Backup.Standby;

/// <summary>Compares the current keyspaces, indexes and users of a standby with those of its primary.</summary>
internal static class DefinitionComparison
{
    /// <summary>Returns the differences in everything that the follower at this position is meant to copy.</summary>
    public static async Task<List<KvStandbyDifference>> RunAsync(Site primary, Site standby, StandbyPosition position,
        CancellationToken cancellationToken)
    {
        var followed = position.Keyspaces.Live.ConvertAll(keyspace => keyspace.Name);
        var wanted = await DescribeAsync(primary, name => position.Keyspaces.IsComplete || followed.Contains(name))
            .ConfigureAwait(false);
        var found = await DescribeAsync(standby, followed.Contains).ConfigureAwait(false);
        // A standby may revoke further certificates, such as those of its own site.
        var names = found.Keys.Where(name => !name.StartsWith("revocation ", StringComparison.Ordinal))
            .Union(wanted.Keys);
        return
        [
            .. from name in names.Order(StringComparer.Ordinal)
               where wanted.GetValueOrDefault(name) != found.GetValueOrDefault(name)
               let how = !found.ContainsKey(name) ? "is missing" : wanted.ContainsKey(name) ? "differs" : "is extra"
               select new KvStandbyDifference("", default, how) { Definition = name },
        ];

        async Task<Dictionary<string, string>> DescribeAsync(Site site, Func<string, bool> includes)
        {
            var described = !position.CopiesUsers ? []
                : (await site.Calls.DigestUsersAsync(cancellationToken).ConfigureAwait(false)).ToDictionary();
            var map = RangeSelection.WithoutDropping(
                await site.Cluster.MapAsync(cancellationToken).ConfigureAwait(false));
            foreach (var keyspace in KeyspaceSet.Of(map, map.Ranges, isComplete: true)!.Live)
                if (includes(keyspace.Name)) Describe(keyspace, described);
            return described;
        }
    }

    /// <summary>Omits the placement policy, because the sites have different regions.</summary>
    private static void Describe(StoredKeyspace keyspace, Dictionary<string, string> described)
    {
        described[$"keyspace '{keyspace.Name}'"] = $"{keyspace.Sharding} {keyspace.Etcd} {keyspace.QuotaBytes} "
            + string.Join(' ', keyspace.SpreadPrefixes ?? []);
        foreach (var index in keyspace.Indexes ?? [])
        {
            KvBytes prefix = Convert.FromHexString(index.Prefix);
            described[$"index '{index.Name}' on '{prefix}' of '{keyspace.Name}'"] = index.ToJson();
        }
    }
}
