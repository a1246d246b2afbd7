using FASTER.core;
using KvStore.Storage.Scrubbing;

namespace KvStore.Storage.Engine;

/// <summary>
/// Verifies the flushed part of a FASTER log, one page per step. A position is the address of a page, and every page
/// starts with a record. Flushed records never change, apart from flags in their headers.
/// </summary>
/// <param name="isNeeded">Whether readers may still ask for a record.</param>
internal sealed class FasterLogScrub(FasterRecordStore store, LogAccessor<RecordId, SpanByte> log, FasterLogFiles files,
    IsLive isNeeded) : IScrubTarget
{
    public long End => store.FlushedAddress;

    public ScrubStep Verify(long position)
    {
        var from = Math.Max(position, log.BeginAddress);
        var to = Math.Min(files.PageEnd(from), End);
        if (from >= to || store.IsDisposed) return ScrubStep.Last(0);
        try
        {
            VerifyPage(from, to);
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException && store.IsDisposed)
        {
            // The replica was removed or replaced by a snapshot, and its files are being deleted.
            return ScrubStep.Last(0);
        }
        catch (IOException) when (log.BeginAddress > from)
        {
            // A reclaim pass has freed the page.
            return new ScrubStep(position, 0);
        }
        catch (RecordDamagedException unreadable)
        {
            throw files.Corrupt(from, unreadable.Message);
        }

        return new ScrubStep(files.PageEnd(from), to - from);
    }

    private void VerifyPage(long from, long to)
    {
        // The checksum of a record covers neither its flags nor its stay, so these are compared with the open store.
        Dictionary<Stay, (long Address, RecordId Id)> stays = [];
        List<(long Address, RecordId Id, byte[] Record)> skipped = [];
        var hasData = files.Walk(from, to, (long address, in RecordId id, ReadOnlySpan<byte> record, bool isSkipped) =>
        {
            if (!isSkipped) stays.TryAdd(id.Stay, (address, id));
            else if (isNeeded(id, record)) skipped.Add((address, id, record.ToArray()));
        });
        if (!hasData && files.IsPageStart(from)) throw files.Corrupt(from, "a page holds only zeros");
        foreach (var (address, id) in stays.Values)
            if (store.AddressOf(id) is null) throw files.Corrupt(address, "a record has an id that was never written");
        foreach (var (address, id, record) in skipped)
            if ((store.AddressOf(id) ?? address) == address && isNeeded(id, record))
                throw files.Corrupt(address, $"the only record of revision {id.Revision} is marked as invalid");
    }
}
