using System.Text;

namespace KvStore.Bench.Suite.Overload;

/// <param name="headers">Names and values of at most 126 bytes.</param>
/// <param name="body">A body that fits into one frame.</param>
internal sealed class Http2Request((string Name, string Value)[] headers, RequestTemplate body)
{
    private const int NewestTableIndex = 62;

    /// <summary>The headers as HPACK literals, which the node adds to its dynamic table.</summary>
    public byte[] LiteralHeaders { get; } =
        [.. headers.SelectMany(header => (byte[])[0x40, .. Literal(header.Name), .. Literal(header.Value)])];

    /// <summary>The headers as references to that table, which are valid until other literals are sent.</summary>
    public byte[] IndexedHeaders { get; } =
        [.. Enumerable.Range(NewestTableIndex, headers.Length).Reverse().Select(index => (byte)(0x80 | index))];

    public RequestTemplate Body => body;

    private static byte[] Literal(string text) => [(byte)text.Length, .. Encoding.ASCII.GetBytes(text)];
}
