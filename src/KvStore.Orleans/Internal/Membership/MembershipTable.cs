using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Orleans.Internal.Membership;

/// <summary>
/// Stores the Orleans membership table under <c>clusters/ID/</c>, in the keys <c>version</c>, <c>silos/ADDRESS</c> and
/// <c>heartbeats/ADDRESS</c>. A heartbeat has its own key, so writing it changes no ETag and cannot conflict with
/// another silo's vote to declare the silo dead. A table without a version key is empty and has version 0.
/// </summary>
internal sealed class MembershipTable(ServiceKeys service, string clusterId) : IMembershipTable
{
    private const string Superseded = "Orleans has replaced this method with one that takes a cancellation token.";

    private readonly string _prefix = PrefixOf(service, clusterId);

    private string VersionKey => $"{_prefix}version";

    /// <summary>
    /// Reads the version key, so that a wrong address or a missing permission is reported at startup. The table itself
    /// needs no initialization.
    /// </summary>
    public Task InitializeMembershipTableAsync(bool tryInitTableVersion,
        CancellationToken cancellationToken = default) =>
        service.Keys.GetAsync(VersionKey, null, cancellationToken).AsTask();

    public async Task<MembershipTableData> ReadAllAsync(CancellationToken cancellationToken = default)
    {
        // The rows must be consistent with the table version, even if the table has been split over several ranges.
        var scan = new KvScanOptions { Isolation = KvScanIsolation.Snapshot };
        var entries = new Dictionary<string, KvEntry?>(StringComparer.Ordinal);
        await foreach (var entry in service.Keys.ScanAsync(KvRange.Prefix(_prefix), scan, cancellationToken))
            entries[entry.KeyText] = entry;
        var silos = SiloKey("");
        var rows = from pair in entries
                   where pair.Key.StartsWith(silos, StringComparison.Ordinal)
                   select RowOf(pair.Value!.Value, entries.GetValueOrDefault(HeartbeatKey(pair.Key[silos.Length..])));
        return new MembershipTableData([.. rows], VersionOf(entries.GetValueOrDefault(VersionKey)));
    }

    /// <summary>
    /// Reads one row by scanning the whole table, which is small. A scan writes no log entry, so it also works when a
    /// disk is full.
    /// </summary>
    public async Task<MembershipTableData> ReadRowAsync(SiloAddress key, CancellationToken cancellationToken = default)
    {
        var table = await ReadAllAsync(cancellationToken);
        return new([.. table.Members.Where(row => row.Item1.SiloAddress.Equals(key))], table.Version);
    }

    public Task<bool> InsertRowAsync(MembershipEntry entry, TableVersion tableVersion,
        CancellationToken cancellationToken = default) =>
        WriteAsync(entry, tableVersion, key => [KvCompare.Missing(key)], cancellationToken);

    public Task<bool> UpdateRowAsync(MembershipEntry entry, string etag, TableVersion tableVersion,
        CancellationToken cancellationToken = default) =>
        WriteAsync(entry, tableVersion, key => [KvCompare.Exists(key), ETag.Matches(key, etag)], cancellationToken);

    /// <summary>
    /// Stores a heartbeat only if the silo's row exists. Otherwise nothing would ever delete the heartbeat key.
    /// </summary>
    public async Task UpdateIAmAliveAsync(MembershipEntry entry, CancellationToken cancellationToken = default)
    {
        var silo = entry.SiloAddress.ToParsableString();
        await service.Keys.Transaction().When(KvCompare.Exists(SiloKey(silo)))
            .Then(KvOperation.Put(HeartbeatKey(silo), StoredJson.Write(entry.IAmAliveTime)))
            .CommitAsync(null, cancellationToken);
    }

    public async Task CleanupDefunctSiloEntriesAsync(DateTimeOffset beforeDate,
        CancellationToken cancellationToken = default)
    {
        foreach (var (entry, etag) in (await ReadAllAsync(cancellationToken)).Members)
        {
            if (entry.Status != SiloStatus.Dead || LastUpdateOf(entry) >= beforeDate.UtcDateTime) continue;
            var silo = entry.SiloAddress.ToParsableString();
            await service.Keys.Transaction().When(ETag.Matches(SiloKey(silo), etag))
                .Then(KvOperation.Delete(SiloKey(silo)), KvOperation.Delete(HeartbeatKey(silo)))
                .CommitAsync(null, cancellationToken);
        }
    }

    public Task DeleteMembershipTableEntriesAsync(string clusterId, CancellationToken cancellationToken = default) =>
        service.Keys.DeleteAsync(KvRange.Prefix(PrefixOf(service, clusterId)), null, cancellationToken);

    [Obsolete(Superseded)]
    public Task InitializeMembershipTable(bool tryInitTableVersion) =>
        InitializeMembershipTableAsync(tryInitTableVersion);

    [Obsolete(Superseded)]
    public Task<MembershipTableData> ReadAll() => ReadAllAsync();

    [Obsolete(Superseded)]
    public Task<MembershipTableData> ReadRow(SiloAddress key) => ReadRowAsync(key);

    [Obsolete(Superseded)]
    public Task<bool> InsertRow(MembershipEntry entry, TableVersion tableVersion) =>
        InsertRowAsync(entry, tableVersion);

    [Obsolete(Superseded)]
    public Task<bool> UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) =>
        UpdateRowAsync(entry, etag, tableVersion);

    [Obsolete(Superseded)]
    public Task UpdateIAmAlive(MembershipEntry entry) => UpdateIAmAliveAsync(entry);

    [Obsolete(Superseded)]
    public Task CleanupDefunctSiloEntries(DateTimeOffset beforeDate) => CleanupDefunctSiloEntriesAsync(beforeDate);

    [Obsolete(Superseded)]
    public Task DeleteMembershipTableEntries(string clusterId) => DeleteMembershipTableEntriesAsync(clusterId);

    private async Task<bool> WriteAsync(MembershipEntry entry, TableVersion version,
        Func<string, KvCompare[]> conditionsOnRow, CancellationToken cancellationToken)
    {
        var key = SiloKey(entry.SiloAddress.ToParsableString());
        var result = await service.Keys.Transaction()
            .When([ETag.Matches(VersionKey, version.VersionEtag), .. conditionsOnRow(key)])
            .Then(KvOperation.Put(key, SiloRow.Write(entry)),
                KvOperation.Put(VersionKey, StoredJson.Write(version.Version)))
            .CommitAsync(null, cancellationToken);
        return result.Succeeded;
    }

    /// <summary>
    /// Returns the latest of the silo's start time, its last heartbeat and the votes to declare it dead. The votes
    /// count so that a silo that was just declared dead is not cleaned up before the other silos have seen its status.
    /// </summary>
    private static DateTime LastUpdateOf(MembershipEntry entry) =>
        (entry.SuspectTimes ?? []).Select(vote => vote.Item2).Append(entry.StartTime).Append(entry.IAmAliveTime).Max();

    private static Tuple<MembershipEntry, string> RowOf(KvEntry row, KvEntry? heartbeat) =>
        Tuple.Create(SiloRow.Read(row, heartbeat), ETag.Of(row.ModRevision));

    private static TableVersion VersionOf(KvEntry? version) =>
        new(version is { } stored ? StoredJson.Read<int>(stored) : 0, ETag.Of(version?.ModRevision ?? 0));

    private static string PrefixOf(ServiceKeys service, string clusterId) =>
        $"{service.Prefix}clusters/{ServiceKeys.Segment(clusterId)}/";

    private string SiloKey(string address) => $"{_prefix}silos/{address}";

    private string HeartbeatKey(string address) => $"{_prefix}heartbeats/{address}";
}
