using System.Globalization;
using System.Text;

namespace KvStore.Server.Hosting;

/// <summary>What a node's ports that are not for clients tell those who ask there all the same.</summary>
/// <param name="Purpose">Goes on after "the port".</param>
/// <param name="ClientPort">Where clients are served.</param>
internal sealed record OtherPort(string Purpose, int ClientPort)
{
    public const string PurposeHeader = "KvStore-Port";
    public const string ClientPortHeader = "KvStore-Client-Port";

    /// <summary>How requests of HTTP begin, of HTTP/2 with its preface among them.</summary>
    private static readonly byte[][] HttpBeginnings = [
        .. ((string[])["PRI ", "GET ", "POST", "HEAD", "PUT ", "OPTI"]).Select(Encoding.ASCII.GetBytes)];

    public string Text =>
        $"This is the port {Purpose}; clients use {ClientPort.ToString(CultureInfo.InvariantCulture)}.\n";

    /// <summary>What those are told who speak plain text where that is not taken.</summary>
    public static byte[] TlsOnly { get; } =
        Answer("This port takes TLS only.\n", $"{PurposeHeader}: for TLS only, and needs certificates\r\n");

    public static bool IsHttp(ReadOnlySpan<byte> received)
    {
        foreach (var beginning in HttpBeginnings)
            if (received.StartsWith(beginning)) return true;
        return false;
    }

    /// <summary>A whole answer of HTTP/1.1, for a port that does not speak it.</summary>
    public byte[] ToHttp() =>
        Answer(Text, string.Create(CultureInfo.InvariantCulture,
            $"{PurposeHeader}: {Purpose}\r\n{ClientPortHeader}: {ClientPort}\r\n"));

    private static byte[] Answer(string text, string headers) => Encoding.ASCII.GetBytes(
        string.Create(CultureInfo.InvariantCulture,
            $"HTTP/1.1 421 Misdirected Request\r\nContent-Type: text/plain\r\nContent-Length: {text.Length}\r\n")
        + $"Connection: close\r\n{headers}\r\n{text}");
}
