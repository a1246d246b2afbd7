using System.Buffers.Binary;
using System.Buffers.Text;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using KvStore.Client;
using KvStore.Node;
using KvStore.Node.Transactions;
using KvStore.Protocol.Paging;
using KvStore.Protocol.V1;
using KvStore.Server.Http;
using KvStore.Server.Http.Endpoints;
using KvStore.Server.Http.Json;
using KvStore.Server.Indexes;
using KvStore.Server.Keys;
using KvStore.Server.Memory;

namespace KvStore.Fuzzing.Targets;

/// <summary>
/// The opaque texts that callers send back: the cursors of scans and queries, the resume tokens of watches, read
/// tokens, reservations and the receipts of jobs. An input is read both as such a text and as the content of one.
/// </summary>
internal sealed class CursorTarget : FuzzTarget
{
    private const string ReadTokenStart = "query:default:";

    private static readonly PagedScan[] Scans = [new(Bytes("a"), Bytes("n"), false), new(Bytes("a"), default, true)];
    private static readonly IndexCursors Query = new(() => new QueryIndexRequest { Descending = true });

    public override IEnumerable<byte[]> Seeds
    {
        get
        {
            byte[] positions = [1, 7, .. "default"u8, 2, 0, 1, (byte)'g', 1, 10, 1, (byte)'g', 0, 2, 0xD0, 0x0F];
            var receipt = new JobReceipt("job", ByteString.CopyFrom(0xFF), 1, new Fence { Lock = "q", Token = 2 }, 3);
            var conditions = new IndexConditions { Compares = { new Compare { Key = ByteString.CopyFrom(1) } } };
            return
            [
                positions, Bytes(WithChecksum(positions)), Base64Url.DecodeFromChars(receipt.ToText()),
                Bytes(receipt.ToText()), conditions.ToByteArray(), Base64Url.EncodeToUtf8(conditions.ToByteArray()),
                Bytes(Query.CursorAt(Bytes("entry"))), .. Scans.Select(scan => Bytes(scan.CursorAfter("key"u8))),
            ];
        }
    }

    public override string[] Words => ["=", "==", "%", " ", "\t", "A", "\"key\"", "\"keyBase64\""];

    public override bool Run(byte[] input)
    {
        Assert.True(ReservationToken.GroupsOf(ByteString.CopyFrom(input)).Count() <= input.Length / sizeof(uint));
        Assert.Equal(input, Query.PositionOf(Query.CursorAt(input)).ToArray());
        var resume = new ScanRequest { Resume = ByteString.CopyFrom(input) };
        if (input.Length > 0
            && Unless<NodeException, ByteString>(() => ScanPosition.Of(resume).Encode()) is { } position)
            Assert.Equal(resume.Resume, position);
        var (text, encoded) = (Encoding.UTF8.GetString(input), Base64Url.EncodeToString(input));
        foreach (var scan in Scans) ReadCursor(scan, scan.CursorAt(input));
        return Scans.Count(scan => ReadCursor(scan, text)) > 0
            | Unless<NodeException, byte[]>(() => Query.PositionOf(text).ToArray()) is not null
            | ReadResumeToken(text) | ReadResumeToken(WithChecksum(input))
            | ReadConditions(text) | ReadConditions(encoded) | ReadReceipt(text) | ReadReceipt(encoded);
    }

    /// <summary>No cursor may lead out of the interval of its scan.</summary>
    private static bool ReadCursor(PagedScan scan, string cursor)
    {
        if (scan.Resume(cursor) is not { } rest) return false;
        Assert.True(rest.Start.Span.SequenceCompareTo(scan.Start.Span) >= 0);
        Assert.True(scan.End.IsEmpty || (!rest.End.IsEmpty && rest.End.Span.SequenceCompareTo(scan.End.Span) <= 0));
        if (cursor.Length > 0) Assert.Equal(cursor, scan.CursorAt((scan.IsDescending ? rest.End : rest.Start).Span));
        return true;
    }

    private static bool ReadResumeToken(string text)
    {
        var token = Unless<KvInvalidArgumentException, string>(() => KvResumeToken.Parse(text).ToString());
        if (token is not null) Assert.Equal(token, KvResumeToken.Parse(token).ToString());
        return token is not null;
    }

    private static bool ReadConditions(string text)
    {
        if (IndexReadToken.Parse("default", ReadTokenStart + text) is not { } compares) return false;
        Assert.Equal(compares,
            IndexReadToken.Parse("default", IndexReadToken.Of("default", new() { Compares = { compares } })));
        return true;
    }

    private static bool ReadReceipt(string text)
    {
        var receipt = Unless<ProblemException, JobReceipt>(() => Read(text));
        if (receipt is not null) Assert.Equal(receipt, Read(receipt.ToText()));
        return receipt is not null;

        static JobReceipt Read(string receipt) => JsonInput.Parse(JsonSerializer.SerializeToUtf8Bytes(new { receipt }),
            new ParsingMemory(new Reservation(new CallMemory(budget: null, request: null), copies: 1)),
            JobReceipt.Read);
    }

    /// <summary>Returns a resume token with this content, which ends with its FNV-1a hash.</summary>
    private static string WithChecksum(byte[] content)
    {
        var checksum = new byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32LittleEndian(
            checksum, content.Aggregate(2166136261u, (hash, next) => (hash ^ next) * 16777619u));
        return Base64Url.EncodeToString([.. content, .. checksum]);
    }
}
