using System.Text.Json.Nodes;
using Google.Protobuf;
using KvStore.Jepsen.Apis.Bodies;

namespace KvStore.Jepsen.Apis;

/// <summary>The API of the web console. It needs the settings ConsoleRemoteKeys and ConsoleWrites.</summary>
internal sealed class ConsoleAdapter(HttpPort port) : IApi
{
    private const string Root = "/console/api";
    private const int BodyBytesMax = 8 << 20;

    public string Name => "console";

    public string Keyspace => NodeApis.DefaultKeyspace;

    public async Task<ByteString?> GetAsync(ByteString key, CancellationToken cancellationToken) =>
        await ReadAsync(key, cancellationToken) is { } entry ? ByteString.FromBase64((string)entry["value"]!) : null;

    /// <summary>The console writes a key only if it still has the revision that the page has shown.</summary>
    public async Task PutAsync(ByteString key, ByteString value, CancellationToken cancellationToken)
    {
        var revision = (string?)(await ReadAsync(key, cancellationToken))?["revision"] ?? "0";
        await port.PostAsync($"{Root}/write",
            $$"""{"key":"{{key.ToBase64()}}","value":"{{value.ToBase64()}}","revision":{{revision}}}""",
            cancellationToken);
    }

    /// <summary>All calls share one parser, with one size limit for writes and another for reads.</summary>
    public Task<IEnumerable<BodyRoute>> ListRoutesAsync(int valueBytesMax) => Task.FromResult<IEnumerable<BodyRoute>>(
    [
        JsonBodies.Route(port, HttpMethod.Post, $"{Root}/write", BodyBytesMax, ["unknown", "keyspace", "value"]),
        JsonBodies.Route(port, HttpMethod.Post, $"{Root}/key", BodyBytesMax, ["key"]),
    ]);

    private async Task<JsonNode?> ReadAsync(ByteString key, CancellationToken cancellationToken) =>
        JsonNode.Parse(await port.PostAsync($"{Root}/key", $$"""{"key":"{{key.ToBase64()}}"}""", cancellationToken))!
            ["versions"]!.AsArray().FirstOrDefault();
}
