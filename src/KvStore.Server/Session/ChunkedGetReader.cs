using KvStore.Node;
using KvStore.Node.Transactions.Turns;
using KvStore.Server.Batches;
using KvStore.Server.Requests;
using KvStore.StateMachine.Ranges;

namespace KvStore.Server.Session;

/// <summary>
/// Reads the results of a batch of gets one chunk at a time, and tracks its position in the batch. A chunk can be read
/// again until <see cref="Take"/> is called.
/// </summary>
internal sealed class ChunkedGetReader(ReadOnlyMemory<byte> batch, SessionOutput output, TtlClock clock,
    ContendedKeys contended)
{
    private const int BytesPerGet = 64;

    private ResultBuffer? _buffer;
    private int _gets;
    private int _from;
    private int _next;
    private UnavailableKeys? _unavailable;

    /// <summary>The number of gets that have not been answered yet.</summary>
    public int Left { get; set; }

    /// <summary>
    /// The part of the batch that the last read answered. It is valid until <see cref="Take"/> is called.
    /// </summary>
    public ReadOnlyMemory<byte> Answered => batch[_from.._next];

    /// <summary>The size of the last chunk.</summary>
    public int Bytes => _buffer!.Length;

    /// <summary>The keys that remain to be read. They are collected only when the result is enumerated.</summary>
    public IEnumerable<KeySpan> Keys()
    {
        foreach (var key in RemainingKeys()) yield return key;
    }

    /// <summary>Refuses the gets of these keys, so that the other gets of the batch need not wait any longer.</summary>
    public void GiveUp(IReadOnlyList<KeySpan> locked) => (_unavailable ??= new UnavailableKeys()).Add(locked);

    /// <summary>
    /// Reads the next chunk. Returns false if too many responses are still waiting for the client to read them.
    /// </summary>
    public async ValueTask<bool> ReadAsync(OwnedRange owned)
    {
        Discard();
        if (!output.TryReserve()) return false;
        try
        {
            var buffer = new ResultBuffer(Math.Min(Left * BytesPerGet, SessionOutput.PieceBytesMax));
            var together = new GetBatchReader(Math.Min(Left, GetBatchReader.Max), clock, contended, _unavailable);
            (_gets, _next) = (0, _from);
            while (_gets < Left && buffer.Length < SessionOutput.PieceBytesMax)
            {
                var (answered, end) = await together.AnswerAsync(batch, _next, owned, buffer).ConfigureAwait(false);
                if (answered == 0) break;
                (_gets, _next) = (_gets + answered, end);
            }

            _buffer = buffer;
            return true;
        }
        finally
        {
            output.EndReservation();
        }
    }

    /// <summary>Returns the last chunk and the number of gets that it answers, and advances past those gets.</summary>
    public (ResultBuffer Buffer, int Gets) Take()
    {
        var buffer = _buffer ?? throw new InvalidOperationException("nothing was read");
        (_buffer, _from) = (null, _next);
        return (buffer, _gets);
    }

    /// <summary>Drops the last chunk, so that the next read repeats it.</summary>
    public void Discard()
    {
        _buffer?.Release();
        _buffer = null;
    }

    private List<KeySpan> RemainingKeys()
    {
        var keys = new List<KeySpan>(Left);
        foreach (var get in new GetSequence(batch.Span, _from))
        {
            if (_unavailable?.Contains(get.Key) != true && batch.Span.Overlaps(get.Key, out var start))
                keys.Add(new KeySpan(batch.Slice(start, get.Key.Length)));
        }
        return keys;
    }
}
