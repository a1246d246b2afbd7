using System.Runtime.CompilerServices;

namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>Lists the jobs under one of the <see cref="IJobSource{TJob}.Lists"/>.</summary>
internal static class JobScan
{
    /// <summary>
    /// Returns the jobs in key order, except for the unreadable ones. The values in a list are only hints, so the scan
    /// continues without them if one is corrupt.
    /// </summary>
    public static async IAsyncEnumerable<JobCandidate> ListAsync<TJob>(IJobSource<TJob> source, string prefix,
        int pageSize, UnreadableJobs unreadable, [EnumeratorCancellation] CancellationToken cancellationToken)
        where TJob : class
    {
        var keys = KvRange.Prefix(prefix);
        var options = new KvScanOptions
        {
            PageSize = pageSize, Content = source.Content, Isolation = KvScanIsolation.PerRange,
        };
        KvBytes? last = null;
        while (true)
        {
            var rest = last is { } key ? new KvRange(KvRange.Single(key).End, keys.End) : keys;
            var scan = source.Client.ScanAsync(rest, options, cancellationToken).GetAsyncEnumerator(cancellationToken);
            await using var close = scan.ConfigureAwait(false);
            while (true)
            {
                try
                {
                    if (!await scan.MoveNextAsync().ConfigureAwait(false)) yield break;
                }
                catch (KvException e) when (options.Content != KvScanContent.KeysOnly && UnreadableJobs.IsCauseOf(e))
                {
                    options = options with { Content = KvScanContent.KeysOnly };
                    break;
                }

                last = scan.Current.Key;
                if (source.Parse(scan.Current) is not { } job || unreadable.Contains(job)) continue;
                yield return options.Content == source.Content ? job : job with { LacksValue = true };
            }
        }
    }
}
