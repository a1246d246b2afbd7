using Google.Protobuf;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal;

/// <summary>
/// Tracks which keys of a range's snapshot have not been returned yet, so that a read can continue on any replica and
/// return each key exactly once. The unread keys are a list of key intervals, each with a minimum mod revision. A
/// response in key order advances the start of the first interval, a response in revision order raises its minimum,
/// and a range split divides it. These can alternate, because nodes before release 0.5.0 know only key order.
/// </summary>
internal sealed class RangeReadCursor
{
    private const byte TokenFormat = 1;

    private readonly List<(KvRange Keys, ulong MinModRevision)> _unread = [];

    /// <summary>The received keys of a revision that may continue in the next response.</summary>
    private List<KvEntry> _withheld = [];

    public RangeReadCursor(KvRange keys) => _unread.Add((keys, 0));

    /// <summary>Restores a cursor from the result of <see cref="ToToken"/>.</summary>
    /// <exception cref="KvInvalidArgumentException">The token is malformed or belongs to another range.</exception>
    public RangeReadCursor(KvRange range, KvBytes token)
    {
        using var stream = new MemoryStream(token.ToArray());
        try
        {
            if (stream.ReadByte() != TokenFormat) throw InvalidToken("its format is unknown");
            while (stream.Position < stream.Length)
            {
                var request = ReadRangeRequest.Parser.ParseDelimitedFrom(stream);
                var keys = new KvRange(request.Start.Memory, request.End.Memory);
                if (KeyIntervals.Clip(keys, range) != keys) throw InvalidToken("it belongs to another range");
                _unread.Add((keys, request.MinModRevision));
            }
        }
        catch (InvalidProtocolBufferException)
        {
            throw InvalidToken("it is malformed");
        }
    }

    public bool IsAtEnd => _unread.Count == 0;

    /// <summary>The start of the interval that the next call reads.</summary>
    public KvBytes Start => _unread[0].Keys.Start;

    /// <summary>Returns the request for the first unread keys, up to the end of the range that now has them.</summary>
    public ReadRangeRequest BeginCall(KvBytes rangeEnd)
    {
        _withheld = [];
        var (keys, minModRevision) = _unread[0];
        if (KeyIntervals.Behind(keys, rangeEnd) is { } rest)
        {
            _unread[0] = (keys with { End = rangeEnd }, minModRevision);
            _unread.Insert(1, (rest, minModRevision));
        }
        return RequestFor(_unread[0]);
    }

    /// <summary>Returns the entries that the caller can use after this response, and moves past them.</summary>
    public List<KvEntry> Advance(ReadRangeResponse response)
    {
        if (response.Kvs.Count == 0) return [];
        var ((keys, minModRevision), last) = (_unread[0], response.Kvs[^1]);
        List<KvEntry> entries =
            [.. _withheld, .. response.Kvs.Where(kv => kv.ModRevision >= minModRevision).Select(KvEntry.From)];
        if (!response.ByRevision)
        {
            _unread[0] = (keys with { Start = KvRange.Single(last.Key.Memory).End }, minModRevision);
            return entries;
        }
        // Return only whole revisions, because replicas may order the keys of one revision differently.
        var whole = entries.FindLastIndex(entry => entry.ModRevision < last.ModRevision) + 1;
        _withheld = entries.GetRange(whole, entries.Count - whole);
        entries.RemoveRange(whole, _withheld.Count);
        _unread[0] = (keys, last.ModRevision);
        return entries;
    }

    /// <summary>Returns the remaining entries of a call that has succeeded, and moves past its interval.</summary>
    public List<KvEntry> EndCall()
    {
        _unread.RemoveAt(0);
        return _withheld;
    }

    /// <summary>Serializes the position as a format byte, followed by a length-prefixed request per interval.</summary>
    public KvBytes ToToken()
    {
        using var stream = new MemoryStream();
        stream.WriteByte(TokenFormat);
        foreach (var interval in _unread) RequestFor(interval).WriteDelimitedTo(stream);
        return stream.ToArray();
    }

    private static ReadRangeRequest RequestFor((KvRange Keys, ulong MinModRevision) interval) => new()
    {
        Start = UnsafeByteOperations.UnsafeWrap(interval.Keys.Start.Memory),
        End = UnsafeByteOperations.UnsafeWrap(interval.Keys.End.Memory), MinModRevision = interval.MinModRevision,
    };

    private static KvInvalidArgumentException InvalidToken(string reason) =>
        new($"The resume token cannot be used, because {reason}. Pass the Resume value of a part of the same read.");
}
