namespace KvStore.Client.Internal.Transactions;

/// <summary>The part of one range that a scan has read at one revision. It grows while the scan continues.</summary>
internal sealed class ScannedInterval(ulong rangeId, ulong revision, KvRange interval)
{
    public ulong RangeId => rangeId;

    public ulong Revision => revision;

    public KvRange Interval { get; set; } = interval;
}
