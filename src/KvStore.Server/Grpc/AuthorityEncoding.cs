using System.Text;

namespace KvStore.Server.Grpc;

/// <summary>
/// Decodes the HTTP/2 header <c>:authority</c> without a leading URL scheme. The Go client of etcd 3.4 sends the whole
/// endpoint URL there for calls to one member, such as Status. Kestrel would reset the stream before any middleware
/// runs, and the header's encoding is its only extension point that comes earlier.
/// </summary>
internal sealed class AuthorityEncoding : Encoding
{
    private static readonly AuthorityEncoding Instance = new();

    /// <summary>Returns the encoding of a request header, or null for Kestrel's default.</summary>
    public static Encoding? Select(string header) => header == ":authority" ? Instance : null;

    public override int GetCharCount(byte[] bytes, int index, int count) =>
        WithoutScheme(bytes.AsSpan(index, count)).Length;

    public override int GetChars(byte[] bytes, int byteIndex, int byteCount, char[] chars, int charIndex) =>
        Latin1.GetChars(WithoutScheme(bytes.AsSpan(byteIndex, byteCount)), chars.AsSpan(charIndex));

    public override int GetMaxCharCount(int byteCount) => byteCount;

    public override int GetByteCount(char[] chars, int index, int count) => count;

    public override int GetBytes(char[] chars, int charIndex, int charCount, byte[] bytes, int byteIndex) =>
        Latin1.GetBytes(chars, charIndex, charCount, bytes, byteIndex);

    public override int GetMaxByteCount(int charCount) => charCount;

    private static ReadOnlySpan<byte> WithoutScheme(ReadOnlySpan<byte> authority) =>
        authority.StartsWith("http://"u8) ? authority["http://".Length..]
        : authority.StartsWith("https://"u8) ? authority["https://".Length..] : authority;
}
