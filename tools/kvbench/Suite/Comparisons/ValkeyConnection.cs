using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace KvStore.Bench.Suite.Comparisons;

/// <summary>
/// One caller's connection to Valkey, for keys and values that are single lines of ASCII. The usual client library is
/// not used because it shares one connection among all callers, so one caller's <c>WAITAOF</c> would block the rest.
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
        await SendAsync(Encode("GET", key));
        if (await ReadLineAsync() == "$-1") throw new BenchException($"The key {key} is missing in Valkey.");
        await ReadLineAsync();
    }

    /// <summary>
    /// Returns when the primary and the given number of replicas have synced the write. If a replica is asked for its
    /// offset together with the write, it answers before it syncs, and reports again only a second later. <c>WAIT</c>
    /// consumes that early answer, so that <c>WAITAOF</c> asks again after the sync.
    /// </summary>
    public async ValueTask PutAsync(string key, string value, int replicas = 1)
    {
        await SendAsync(Encode("SET", key, value) + Encode("WAIT", $"{replicas}", SyncMillisecondsMax)
            + Encode("WAITAOF", "1", $"{replicas}", SyncMillisecondsMax));
        // These lines are the results of SET and WAIT, and the length of the array that WAITAOF returns.
        for (var line = 0; line < 3; line++) await ReadLineAsync();
        if (await ReadCountAsync() < 1 || await ReadCountAsync() < replicas)
            throw new BenchException($"Valkey did not sync a write within {SyncMillisecondsMax} ms.");
    }

    public void Dispose()
    {
        _reader.Dispose();
        _stream.Dispose();
    }

    private static string Encode(params string[] words) =>
        $"*{words.Length}\r\n{string.Concat(words.Select(word => $"${word.Length}\r\n{word}\r\n"))}";

    private ValueTask SendAsync(string commands) => _stream.WriteAsync(Encoding.ASCII.GetBytes(commands));

    private async ValueTask<int> ReadCountAsync() =>
        int.Parse((await ReadLineAsync())[1..], CultureInfo.InvariantCulture);

    private async ValueTask<string> ReadLineAsync() => await _reader.ReadLineAsync() switch
    {
        null => throw new BenchException("Valkey closed the connection."),
        ['-', .. var error] => throw new BenchException($"Valkey refused a command: {error}"),
        var line => line,
    };
}
