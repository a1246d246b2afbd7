using System.Globalization;
using System.Text;

namespace KvStore.Server.Connections;

/// <summary>The response to a client that connects to the peer port or the HTTP port by mistake.</summary>
/// <param name="Purpose">The port's purpose, as a phrase that follows "the port".</param>
/// <param name="ClientPort">The port that serves clients.</param>
internal sealed record WrongPortResponse(string Purpose, int ClientPort)
{
    public const string PurposeHeader = "KvStore-Port";
    public const string ClientPortHeader = "KvStore-Client-Port";

    /// <summary>The first bytes of HTTP requests, including the HTTP/2 connection preface.</summary>
    private static readonly byte[][] HttpBeginnings = [
        .. ((string[])["PRI ", "GET ", "POST", "HEAD", "PUT ", "OPTI"]).Select(Encoding.ASCII.GetBytes)];

    public string Text =>
        $"This is the port {Purpose}; clients use {ClientPort.ToString(CultureInfo.InvariantCulture)}.\n";

    /// <summary>The response to a plain-text request on a port that requires TLS.</summary>
    public static byte[] TlsOnly { get; } =
        Answer("This port accepts only TLS connections.\n",
            $"{PurposeHeader}: for TLS only, and needs certificates\r\n");

    public static bool IsHttp(ReadOnlySpan<byte> received)
    {
        foreach (var beginning in HttpBeginnings)
            if (received.StartsWith(beginning)) return true;
        return false;
    }

    /// <summary>Returns a complete HTTP/1.1 response, for a port that has no HTTP server.</summary>
    public byte[] ToHttp() =>
        Answer(Text, string.Create(CultureInfo.InvariantCulture,
            $"{PurposeHeader}: {Purpose}\r\n{ClientPortHeader}: {ClientPort}\r\n"));

    private static byte[] Answer(string text, string headers) => Encoding.ASCII.GetBytes(
        string.Create(CultureInfo.InvariantCulture,
            $"HTTP/1.1 421 Misdirected Request\r\nContent-Type: text/plain\r\nContent-Length: {text.Length}\r\n")
        + $"Connection: close\r\n{headers}\r\n{text}");
}
