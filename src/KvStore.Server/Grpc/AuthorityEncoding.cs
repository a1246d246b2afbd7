using System.Buffers;
using System.Text;

namespace KvStore.Server.Grpc;

/// <summary>
/// Decodes the HTTP/2 header <c>:authority</c> as a host and a port. The Go client of etcd 3.4 sends a URL there, and
/// that of etcd 3.5.0 sends <c>#initially=[URL;URL]</c>. Kestrel would reset the stream before any middleware runs, and
/// the header's encoding is its only extension point that comes earlier.
/// </summary>
internal sealed class AuthorityEncoding : Encoding
{
    private static readonly SearchValues<byte> HostBytes =
        SearchValues.Create("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~:[]"u8);

    private static readonly AuthorityEncoding Instance = new();

    /// <summary>Returns the encoding of a request header, or null for Kestrel's default.</summary>
    public static Encoding? Select(string header) => header == ":authority" ? Instance : null;

    public override int GetCharCount(byte[] bytes, int index, int count) => HostOf(bytes.AsSpan(index, count)).Length;

    public override int GetChars(byte[] bytes, int byteIndex, int byteCount, char[] chars, int charIndex) =>
        Latin1.GetChars(HostOf(bytes.AsSpan(byteIndex, byteCount)), chars.AsSpan(charIndex));

    public override int GetMaxCharCount(int byteCount) => byteCount;

    public override int GetByteCount(char[] chars, int index, int count) => count;

    public override int GetBytes(char[] chars, int charIndex, int charCount, byte[] bytes, int byteIndex) =>
        Latin1.GetBytes(chars, charIndex, charCount, bytes, byteIndex);

    public override int GetMaxByteCount(int charCount) => charCount;

    /// <summary>Returns an empty authority, which is valid, if the text does not name exactly one host.</summary>
    private static ReadOnlySpan<byte> HostOf(ReadOnlySpan<byte> authority)
    {
        if (!authority.ContainsAnyExcept(HostBytes)) return authority;
        var list = "#initially=["u8;
        if (authority.IndexOf(list) is >= 0 and var start && authority[^1] == ']')
            authority = authority[(start + list.Length)..^1];
        if (authority.StartsWith("http://"u8)) authority = authority["http://".Length..];
        else if (authority.StartsWith("https://"u8)) authority = authority["https://".Length..];
        return authority.ContainsAnyExcept(HostBytes) ? default : authority;
    }
}
