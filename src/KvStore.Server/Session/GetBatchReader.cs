using KvStore.Node;
using KvStore.Node.Transactions.Turns;
using KvStore.Server.Batches;
using KvStore.Server.Requests;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Server.Session;

/// <summary>Reads several gets of one batch together, because each of them may have to wait for the disk.</summary>
internal sealed class GetBatchReader(int count, TtlClock clock, ContendedKeys contended,
    UnavailableKeys? unavailable = null)
{
    public const int Max = 64;

    private readonly ulong[] _ids = new ulong[count];
    private readonly ReadOnlyMemory<byte>[] _keys = new ReadOnlyMemory<byte>[count];
    /// <summary>For each get, the offset in the batch at which it ends.</summary>
    private readonly int[] _ends = new int[count];
    private readonly KeyValue?[] _values = new KeyValue?[count];

    /// <summary>
    /// Answers the next gets of a batch, as many as can be read together and roughly fit into the buffer.
    /// </summary>
    /// <returns>The number of answered gets, which is 0 at the end of the batch, and the offset of the next
    /// get.</returns>
    public ValueTask<(int Gets, int Next)> AnswerAsync(ReadOnlyMemory<byte> batch, int from, OwnedRange owned,
        ResultBuffer buffer)
    {
        var taken = Take(batch, from, owned, out var refusal);
        if (taken > 0) return ReadAsync(taken, owned, buffer);
        if (refusal is null) return new ValueTask<(int, int)>((0, from));
        buffer.Error(_ids[0], refusal);
        return new ValueTask<(int, int)>((1, _ends[0]));
    }

    private async ValueTask<(int Gets, int Next)> ReadAsync(int taken, OwnedRange owned, ResultBuffer buffer)
    {
        var (read, revision) = (0, Revision.Zero);
        while (read == 0)
        {
            revision = owned.Store.Revision;
            try
            {
                read = await owned.Store.GetManyAsync(_keys.AsMemory(0, taken), _values,
                    SessionOutput.PieceBytesMax - buffer.Length, revision).ConfigureAwait(false);
            }
            catch (CompactedException)
            {
                // A concurrent compaction has discarded this revision, so the keys are read again at the newest one.
            }
        }
        for (var i = 0; i < read; i++)
        {
            var value = _values[i].GetValueOrDefault();
            buffer.Get(_ids[i], _values[i] is not null, value, clock.RemainingMilliseconds(value), revision,
                contended.Contains(owned.Descriptor.Keyspace, _keys[i].Span));
        }
        return (read, _ends[read - 1]);
    }

    /// <summary>
    /// Collects the next gets and returns their number. It stops before the first refused get, so that gets are always
    /// answered in batch order.
    /// </summary>
    private int Take(ReadOnlyMemory<byte> batch, int from, OwnedRange owned, out NodeError? refusal)
    {
        refusal = null;
        var taken = 0;
        var sequence = new GetSequence(batch.Span, from);
        while (taken < _ids.Length && sequence.MoveNext())
        {
            var get = sequence.Current;
            (_ids[taken], _ends[taken]) = (get.Id, sequence.Position);
            refusal = unavailable?.Contains(get.Key) == true ? UnavailableKeys.Error : Refusal(get.Key, owned);
            if (refusal is not null) break;
            SessionWire.Require(batch.Span.Overlaps(get.Key, out var start));
            _keys[taken++] = batch.Slice(start, get.Key.Length);
        }

        return taken;
    }

    public static NodeError? KeyError(ReadOnlySpan<byte> key, bool isEtcd) =>
        key.IsEmpty ? new NodeError(NodeErrorCode.InvalidArgument, "key: must not be empty")
        : RequestLimits.LongestKeyRead(isEtcd) is var limit && key.Length > limit
            ? new NodeError(NodeErrorCode.InvalidArgument, $"key: {key.Length} bytes; the limit is {limit}")
        : null;

    private static NodeError? Refusal(ReadOnlySpan<byte> key, OwnedRange owned) =>
        KeyError(key, owned.Descriptor.IsEtcd)
            ?? (owned.Descriptor.Contains(key)
                ? null : new NodeError(NodeErrorCode.EpochNotMatch,
                    $"route: range {owned.Descriptor.Id} does not contain this key"));
}
