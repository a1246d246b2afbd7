using KvStore.Client;

namespace KvStore.Cli.PrefixUpdates;

/// <summary>
/// Reads the records of a prefix in pages, and predicts the update's outcome for each. Every page is a new scan, so an
/// update can outlast the history.
/// </summary>
internal sealed class RecordReader(KvClient client, PrefixUpdateSettings settings, RequestedUpdate requested)
{
    /// <summary>Bounds the size of a transaction, and the time for which it delays other writes.</summary>
    private const int PageBytesMax = 1 << 20;

    private static readonly KvScanOptions LastKey = new()
    {
        Order = KvScanOrder.Descending,
        Content = KvScanContent.KeysOnly,
        Limit = 1,
    };

    /// <summary>Counts the records and finds the last one. Returns the initial progress of an update.</summary>
    public async Task<UpdateProgress> SurveyAsync(string fingerprint, CancellationToken cancellationToken)
    {
        var range = KvRange.Prefix(settings.Prefix);
        var total = await client.CountAsync(range, cancellationToken: cancellationToken);

        byte[] end = [];
        await foreach (var last in client.ScanAsync(range, LastKey, cancellationToken))
            end = [.. last.Key.Span[settings.Prefix.Length..], 0];

        return UpdateProgress.AtStart(fingerprint, end, total);
    }

    /// <summary>Returns the records that follow the progress. The page is empty only if there are none.</summary>
    public async Task<List<PlannedRecord>> ReadPageAsync(UpdateProgress progress, CancellationToken cancellationToken)
    {
        List<PlannedRecord> page = [];
        if (progress.IsFinished) return page;

        var remaining = new KvRange(settings.KeyOf(progress.Next), settings.KeyOf(progress.End));
        var scan = new KvScanOptions { Limit = settings.PageSize, Isolation = KvScanIsolation.PerRange };
        var bytes = 0L;
        await foreach (var entry in client.ScanAsync(remaining, scan, cancellationToken))
        {
            var isProgress = entry.Key == settings.ProgressKey || UpdateProgress.IsStoredIn(entry.Value);
            page.Add(isProgress ? new PlannedRecord(entry.Key, RecordOutcome.Ignored) : requested.Plan(entry));

            // A transaction names each key twice, and repeats the patch for each record.
            bytes += 2 * entry.Key.Length + requested.Arguments.Length
                + Math.Max(entry.Value.Length, page[^1].NewValue.Length);
            if (bytes >= PageBytesMax) break;
        }

        return page;
    }
}
