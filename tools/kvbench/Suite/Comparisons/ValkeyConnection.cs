using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace KvStore.Bench.Suite.Comparisons;

/// <summary>
/// One caller's connection to Valkey, for keys and values that are single lines of ASCII. The usual client library
/// shares one connection among all callers, on which <c>WAITAOF</c> would block the others.
/// </summary>
internal sealed class ValkeyConnection : IDisposable
{
    private const string SyncMillisecondsMax = "10000";
    private readonly NetworkStream _stream;
    private readonly StreamReader _reader;

    public ValkeyConnection(int port)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        socket.Connect(IPAddress.Loopback, port);
        _stream = new NetworkStream(socket, ownsSocket: true);
        _reader = new StreamReader(_stream, Encoding.ASCII);
    }

    public async ValueTask GetAsync(string key)
    {
        if (await SendAsync("GET", key) == "$-1") throw new BenchException($"The key {key} is missing in Valkey.");
        await ReadLineAsync();
    }

    /// <summary>
    /// Returns when the primary and that many replicas have synced the write. The two commands are not pipelined,
    /// because <c>WAITAOF</c> would then wait up to a second for the replicas' next report.
    /// </summary>
    public async ValueTask PutAsync(string key, string value, int replicas = 1)
    {
        await SendAsync("SET", key, value);
        await SendAsync("WAITAOF", "1", $"{replicas}", SyncMillisecondsMax);
        if (await ReadCountAsync() < 1 || await ReadCountAsync() < replicas)
            throw new BenchException($"Valkey did not sync a write within {SyncMillisecondsMax} ms.");
    }

    public void Dispose()
    {
        _reader.Dispose();
        _stream.Dispose();
    }

    /// <returns>The first line of the response.</returns>
    private async ValueTask<string> SendAsync(params string[] words)
    {
        await _stream.WriteAsync(Encoding.ASCII.GetBytes(
            $"*{words.Length}\r\n{string.Concat(words.Select(word => $"${word.Length}\r\n{word}\r\n"))}"));
        var line = await ReadLineAsync();
        return line.StartsWith('-') ? throw new BenchException($"Valkey refused {words[0]}: {line[1..]}") : line;
    }

    private async ValueTask<int> ReadCountAsync() =>
        int.Parse((await ReadLineAsync())[1..], CultureInfo.InvariantCulture);

    private async ValueTask<string> ReadLineAsync() =>
        await _reader.ReadLineAsync() ?? throw new BenchException("Valkey closed the connection.");
}
