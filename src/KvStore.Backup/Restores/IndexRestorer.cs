using KvStore.Backup.Files;
using KvStore.Backup.Progress;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Shared.Indexes;

namespace KvStore.Backup.Restores;

/// <summary>
/// Declares the saved indexes in the target cluster, which then builds them from the restored records. An index that
/// already exists there needs nothing, because the writes of a restore maintain it like any others.
/// </summary>
internal static class IndexRestorer
{
    /// <summary>
    /// Declares each index whose whole prefix is restored, under the prefix that its records now have. It waits for the
    /// builds, and may be repeated.
    /// </summary>
    /// <returns>The descriptions of the unique indexes that the target has refused.</returns>
    public static async Task<List<string>> RunAsync(IKvClient client, IEnumerable<StoredKeyspace> keyspaces,
        RestoreTarget target, TimeProvider time, Notices notices, CancellationToken cancellationToken)
    {
        var refused = new List<string>();
        var declared = new List<(string Keyspace, KvIndexDefinition Index)>();
        foreach (var keyspace in keyspaces.Where(keyspace => target.Includes(keyspace.Name)))
        {
            foreach (var index in keyspace.Indexes ?? [])
            {
                var (saved, into) = (Convert.FromHexString(index.Prefix), target.Into ?? keyspace.Name);
                if (target.Map(saved) is not { } prefix)
                {
                    if (target.Prefix.Span.StartsWith(saved)
                        && !await IsCoveredAsync(client, target, saved, index.Name, cancellationToken)
                            .ConfigureAwait(false))
                        notices.Warn($"the index '{index.Name}' on '{(KvBytes)saved}' is not restored, because only "
                            + "a part of its prefix is. If the restored records need it, run kvctl index create");
                    continue;
                }
                var definition = index.ToDefinition(prefix);
                try
                {
                    await client.Keyspace(into).Indexes.BeginRestoreAsync(definition, cancellationToken)
                        .ConfigureAwait(false);
                    declared.Add((into, definition));
                }
                catch (KvException e) when (e is KvPreconditionFailedException or KvInvalidArgumentException)
                {
                    // The records matter more. The name may have another definition, or a limit may be reached.
                    notices.Warn($"{IndexBuildWait.NameOf(into, definition)} is not restored: {e.Message}");
                    if (definition.IsUnique) refused.Add(IndexBuildWait.NameOf(into, definition));
                }
            }
        }
        var wait = new IndexBuildWait(client, time, notices.Inform, notices.Warn);
        foreach (var (keyspace, index) in declared)
            await wait.RunAsync(keyspace, index, cancellationToken).ConfigureAwait(false);
        return refused;
    }

    /// <summary>Whether the target has an index of this name that covers the restored keys.</summary>
    private static async Task<bool> IsCoveredAsync(IKvClient client, RestoreTarget target, byte[] saved, string name,
        CancellationToken cancellationToken) =>
        (await client.Cluster.CurrentMapAsync(cancellationToken).ConfigureAwait(false)).Keyspaces
        .Where(keyspace => keyspace.Name == target.Into).SelectMany(keyspace => keyspace.Indexes)
        .Any(index => index.Name == name && target.As.Span.StartsWith(index.Prefix.Span)
            && (index.Fields[0].Type != KvIndexFieldType.Tenant || KeepsTenants(target, saved, index)));

    /// <summary>Whether the new prefix leaves the subprefix of each key where a per-tenant index expects it.</summary>
    private static bool KeepsTenants(RestoreTarget target, byte[] saved, KvIndexDefinition index)
    {
        var tenant = index.Fields[0];
        var restored = AfterTenant(target.As.Span[index.Prefix.Length..], tenant.Segments);
        return restored == AfterTenant(target.Prefix.Span[saved.Length..], tenant.Segments)
            || (restored.MissingSlashes == 0 && restored.Remainder.Span.StartsWith(((KvBytes)tenant.Subprefix).Span));
    }

    private static (int MissingSlashes, KvBytes Remainder) AfterTenant(ReadOnlySpan<byte> key, int slashes)
    {
        for (; slashes > 0 && key.IndexOf((byte)'/') is >= 0 and var at; slashes--) key = key[(at + 1)..];
        return (slashes, slashes > 0 ? default(KvBytes) : key.ToArray());
    }
}
