namespace KvStore.Storage.Engine;

/// <summary>
/// The progress of a sweep, which reclaims a store's log one file at a time. An ordinary pass waits until half of the
/// log is garbage and needs room for all live records, so it cannot help when the disk is nearly full. Only the
/// background worker uses this class.
/// </summary>
internal sealed class LogSweep
{
    /// <summary>The end of the log when the sweep began. Later records are either copies or new writes.</summary>
    private long _end;

    /// <summary>
    /// The overhead in bytes that the last sweep could not free. If it were not subtracted from the expected gain,
    /// sweeps would repeat forever.
    /// </summary>
    private long _slackLeft;

    /// <summary>Whether the file that ends at this address is part of the sweep.</summary>
    public bool Covers(long fileEnd) => fileEnd <= _end;

    /// <summary>Estimates how many bytes another sweep would free.</summary>
    public long Gain(long slackBytes) => slackBytes - _slackLeft;

    public void Begin(long logEnd, long slackBytes) => (_end, _slackLeft) = (logEnd, slackBytes);

    public void Advance(long droppedBytes) => _slackLeft -= droppedBytes;

    /// <summary>Ends the sweep, because an ordinary pass has done its work.</summary>
    public void Reset() => (_end, _slackLeft) = (0, 0);
}
