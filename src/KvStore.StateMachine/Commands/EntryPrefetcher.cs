using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Commands;

/// <summary>
/// Prefetches the keys of all batches of an entry together, even if they are in different ranges
/// (<see cref="KeyPrefetcher"/>). Otherwise a put spends most of its time on cache misses. Prefetching has no effect on
/// the state.
/// </summary>
internal sealed class EntryPrefetcher(RangeTable ranges)
{
    /// <summary>Up to this number of keys, prefetching does not make lookups faster.</summary>
    private const int PrefetchThreshold = 2;

    private readonly RangeId[] _rangeIds = new RangeId[RangeStore.TouchedMax];
    private readonly HostedRange?[] _ranges = new HostedRange?[RangeStore.TouchedMax];
    private readonly RangeStore[] _stores = new RangeStore[RangeStore.TouchedMax];
    private readonly ulong[] _hashes = new ulong[RangeStore.TouchedMax];

    public void Fetch(scoped in EntryPayloadView entry)
    {
        var count = 0;
        foreach (var batch in entry.RangeCommands)
        {
            var range = RangeCommandsView.RangeOf(batch);
            foreach (var command in RangeCommandsView.CommandBytesOf(batch))
            {
                if (CommandView.KeyOf(command) is { IsEmpty: false } key) Collect(range, key, ref count);
                else
                    foreach (var put in CommandView.Read(command).Puts)
                        Collect(range, CommandView.ReadPut(put).Key, ref count);
            }
        }
        if (count > PrefetchThreshold) FetchCollected(count);
    }

    private void Collect(RangeId range, ReadOnlySpan<byte> key, ref int count)
    {
        (_rangeIds[count], _hashes[count]) = (range, RangeStore.HashOf(key));
        if (++count < _hashes.Length) return;
        FetchCollected(count);
        count = 0;
    }

    /// <summary>
    /// Prefetches the collected keys. Each loop body is short, so that the cache misses of several keys overlap.
    /// </summary>
    private void FetchCollected(int count)
    {
        for (var i = 0; i < count; i++)
            _ranges[i] = i > 0 && _rangeIds[i] == _rangeIds[i - 1]
                ? _ranges[i - 1] : ranges.FindAtAnyEpoch(_rangeIds[i]);
        var owned = 0;
        for (var i = 0; i < count; i++)
        {
            if (_ranges[i] is not { } range) continue;
            (_stores[owned], _hashes[owned]) = (range.Store, _hashes[i]);
            owned++;
            if (i == 0 || range != _ranges[i - 1]) KeyPrefetcher.Fetch(range.Descriptor.Keys);
        }
        KeyPrefetcher.Fetch(_stores.AsSpan(0, owned), _hashes.AsSpan(0, owned));
        // Clear the references, so that they do not keep a range in memory after it has left the group.
        Array.Clear(_ranges, 0, count);
        Array.Clear(_stores, 0, owned);
    }
}
