using System.Buffers;

namespace KvStore.Bench.Data;

/// <summary>
/// Generates JSON documents that compress like real ones. With zstd level 1, a document of <see cref="UsualBytes"/>
/// shrinks to about 0.58 of its size, and 16 documents together to about 0.30.
/// </summary>
internal static class JsonDocuments
{
    public const int UsualBytes = 900;

    /// <summary>
    /// <c>BytesMin</c> is the minimum size of a document. <c>ItemBytesMax</c> is the space needed to add the longest
    /// order item and still end the document with an empty note.
    /// </summary>
    private const int BytesMin = 640, ItemBytesMax = 128;

    // In the templates, # stands for a digit, ^ for a digit above 0, % for a hexadecimal digit and * for a word.
    private static readonly SearchValues<byte> Placeholders = SearchValues.Create("#^%*"u8);

    private static readonly byte[][] Words = Array.ConvertAll(
        ("amber active basic black bridge cable canvas cedar classic cotton delivered desk garden glass green harbor "
        + "lamp large leather maple market meadow open paper pending river silver small spring steel travel winter")
        .Split(' '), System.Text.Encoding.ASCII.GetBytes);

    private static ReadOnlySpan<byte> Order =>
        """{"id":"%%%%%%%%-%%%%-%%%%-%%%%-%%%%%%%%%%%%","etag":"%%%%%%%%%%%%%%%%%%%%%%%%","status":"*","""u8
        + """ "createdAt":"2026-0^-1#T1#:3#:2#Z","customer":{"id":^#######,"name":"* *","email":"*.*@example.com","""u8
        + """ "phone":"+1##########"},"shipping":{"method":"*","street":"^## * Street","city":"*","zip":"#####"},"""u8
        + """ "payment":{"currency":"USD","total":^##.##,"reference":"%%%%%%%%%%%%%%%%%%%%%%%%"},"items":["""u8;

    private static ReadOnlySpan<byte> Item =>
        """{"sku":"%%%%%%%%%%%%","title":"* * *","quantity":^,"unitPrice":^#.##,"seller":^#######}"""u8;

    /// <summary>
    /// Returns a JSON purchase order with as many items as fit. A note field pads it to exactly
    /// <paramref name="bytes"/> bytes.
    /// </summary>
    public static byte[] Create(long seed, int bytes = UsualBytes)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(bytes, BytesMin);
        var document = new byte[bytes];
        var writer = new Writer(document, (ulong)seed);
        writer.Expand(Order);
        writer.Expand(Item);
        while (writer.Room >= ItemBytesMax)
        {
            writer.Append(","u8);
            writer.Expand(Item);
        }
        writer.Append("],\"note\":\""u8);
        while (writer.Room > 0) writer.Expand("* "u8);
        "\"}"u8.CopyTo(document.AsSpan(bytes - 2));
        return document;
    }

    /// <summary>Fills a buffer, and drops the text that does not fit.</summary>
    private ref struct Writer(Span<byte> buffer, ulong seed)
    {
        private Span<byte> _rest = buffer;
        private ulong _state = seed * 0xD6E8FEB86659FD93;

        public readonly int Room => _rest.Length;

        public void Append(scoped ReadOnlySpan<byte> text)
        {
            var length = Math.Min(text.Length, _rest.Length);
            text[..length].CopyTo(_rest);
            _rest = _rest[length..];
        }

        public void Expand(scoped ReadOnlySpan<byte> template)
        {
            for (int at; (at = template.IndexOfAny(Placeholders)) >= 0; template = template[(at + 1)..])
            {
                Append(template[..at]);
                Append(template[at] switch
                {
                    (byte)'#' => "0123456789"u8.Slice(Next(10), 1),
                    (byte)'^' => "123456789"u8.Slice(Next(9), 1),
                    (byte)'%' => "0123456789abcdef"u8.Slice(Next(16), 1),
                    _ => Words[Next(Words.Length)],
                });
            }
            Append(template);
        }

        /// <summary>
        /// Returns a pseudorandom number below <paramref name="count"/>. It uses a linear congruential generator,
        /// because seeding a <see cref="Random"/> is slow.
        /// </summary>
        private int Next(int count)
        {
            _state = _state * 6364136223846793005 + 1442695040888963407;
            return (int)((_state >> 32) * (ulong)count >> 32);
        }
    }
}
