using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Orleans.Internal.Reminders;

/// <summary>
/// Stores each reminder in the key <c>reminders/HASH/TYPE/KEY/NAME</c>. The grain's hash is always written as eight
/// hexadecimal digits, so the keys sort by hash and a silo can read its interval of the hash ring with a scan.
/// </summary>
internal sealed class ReminderTable(ServiceKeys service) : IReminderTable
{
    private readonly string _prefix = $"{service.Prefix}reminders/";

    public Task StartAsync(CancellationToken cancellationToken = default) => Task.CompletedTask;

    public Task<ReminderTableData> ReadRows(GrainId grainId) => ReadRows(grainId, CancellationToken.None);

    public Task<ReminderTableData> ReadRows(GrainId grainId, CancellationToken cancellationToken) =>
        ScanAsync([KvRange.Prefix(PrefixOf(grainId))], cancellationToken);

    public Task<ReminderTableData> ReadRows(uint begin, uint end) => ReadRows(begin, end, CancellationToken.None);

    /// <summary>Reads the hashes in (begin, end]. The interval wraps around unless begin is less than end.</summary>
    public Task<ReminderTableData> ReadRows(uint begin, uint end, CancellationToken cancellationToken)
    {
        var all = KvRange.Prefix(_prefix);
        var (afterBegin, afterEnd) = (KvRange.Prefix(PrefixOf(begin)).End, KvRange.Prefix(PrefixOf(end)).End);
        KvRange[] intervals =
            begin < end ? [new(afterBegin, afterEnd)] : [new(afterBegin, all.End), new(all.Start, afterEnd)];
        return ScanAsync(intervals, cancellationToken);
    }

    public Task<ReminderEntry?> ReadRow(GrainId grainId, string reminderName) =>
        ReadRow(grainId, reminderName, CancellationToken.None);

    public async Task<ReminderEntry?> ReadRow(GrainId grainId, string reminderName, CancellationToken cancellationToken)
    {
        var key = KeyOf(grainId, reminderName);
        var found = await GrainFailures.TranslateAsync(key, () => service.Keys.GetAsync(key, null, cancellationToken));
        return found is { } entry ? ReminderRow.Read(entry) : null;
    }

    public Task<string?> UpsertRow(ReminderEntry entry) => UpsertRow(entry, CancellationToken.None);

    public async Task<string?> UpsertRow(ReminderEntry entry, CancellationToken cancellationToken)
    {
        var key = KeyOf(entry.GrainId, entry.ReminderName);
        var result = await GrainFailures.TranslateAsync(key,
            () => service.Keys.PutAsync(key, ReminderRow.Write(entry), null, cancellationToken));
        return ETag.Of(result.Revision);
    }

    public Task<bool> RemoveRow(GrainId grainId, string reminderName, string eTag) =>
        RemoveRow(grainId, reminderName, eTag, CancellationToken.None);

    public async Task<bool> RemoveRow(GrainId grainId, string reminderName, string eTag,
        CancellationToken cancellationToken)
    {
        var key = KeyOf(grainId, reminderName);
        var result = await GrainFailures.TranslateAsync(key, () => service.Keys.Transaction()
            .When(KvCompare.Exists(key), ETag.Matches(key, eTag))
            .Then(KvOperation.Delete(key))
            .CommitAsync(null, cancellationToken));
        return result.Succeeded;
    }

    public Task TestOnlyClearTable() => TestOnlyClearTable(CancellationToken.None);

    public Task TestOnlyClearTable(CancellationToken cancellationToken) =>
        service.Keys.DeleteAsync(KvRange.Prefix(_prefix), null, cancellationToken);

    private Task<ReminderTableData> ScanAsync(KvRange[] intervals, CancellationToken cancellationToken) =>
        GrainFailures.TranslateAsync(_prefix, async () =>
        {
            var reminders = new List<ReminderEntry>();
            foreach (var interval in intervals)
                await foreach (var entry in service.Keys.ScanAsync(interval, null, cancellationToken))
                    reminders.Add(ReminderRow.Read(entry));
            return new ReminderTableData(reminders);
        });

    private string PrefixOf(uint hash) => $"{_prefix}{hash:X8}/";

    private string PrefixOf(GrainId grain) => $"{PrefixOf(grain.GetUniformHashCode())}{ServiceKeys.Segments(grain)}/";

    private string KeyOf(GrainId grain, string name) => PrefixOf(grain) + ServiceKeys.Segment(name);
}
