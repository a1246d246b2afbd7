using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using KvStore.Client;

namespace KvStore.Jepsen.Workloads.HttpApi;

/// <summary>
/// A sequential client of the HTTP API. It sends each attempt to the next node, so every retry takes another path.
/// </summary>
/// <param name="http">The connections, which all clients share.</param>
/// <param name="endpoints">The client address of each node.</param>
/// <param name="timeout">The time after which a call is no longer retried.</param>
internal sealed class HttpCounterClient(HttpClient http, IReadOnlyList<string> endpoints, TimeSpan timeout)
{
    private static readonly TimeSpan Backoff = TimeSpan.FromMilliseconds(20);

    private int _attempts;

    /// <summary>Null if any node may receive a request.</summary>
    public FollowerRouting? Routing { get; init; }

    /// <summary>The client's most recent requests, which it may repeat.</summary>
    public KeyedIncrement?[] Recent { get; } = new KeyedIncrement?[32];

    /// <returns>The counter's value after the increment.</returns>
    public async Task<long> IncrementAsync(KeyedIncrement increment)
    {
        var body = await SendAsync(HttpMethod.Patch, increment.Counter, request =>
        {
            request.Content = new StringContent("""{"increment":1}""");
            request.Headers.Add("Idempotency-Key", increment.IdempotencyKey);
            if (increment.Sequence is { } sequence)
                request.Headers.Add("Idempotency-Sequence", sequence.ToString(CultureInfo.InvariantCulture));
        });
        return long.Parse((string)JsonNode.Parse(body!)!["value"]!, CultureInfo.InvariantCulture);
    }

    public async Task<long?> GetAsync(string counter) => await SendAsync(HttpMethod.Get, counter, _ => { }) is { } value
        ? long.Parse(value, CultureInfo.InvariantCulture) : null;

    /// <returns>The body of the response, or null if the key does not exist.</returns>
    /// <exception cref="KvTimeoutException">No attempt succeeded in time.</exception>
    /// <exception cref="InvalidOperationException">The error is not transient, which fails the run.</exception>
    private async Task<string?> SendAsync(HttpMethod method, string key, Action<HttpRequestMessage> complete)
    {
        var error = "";
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < timeout; await Task.Delay(Backoff))
        {
            var node = _attempts++ % endpoints.Count;
            using var request = new HttpRequestMessage(method,
                $"http://{endpoints[Routing?.AvoidLeader(node, key) ?? node]}/v1/keyspaces/default/keys/{key}");
            complete(request);
            try
            {
                using var response = await http.SendAsync(request);
                var body = await response.Content.ReadAsStringAsync();
                if (response.IsSuccessStatusCode) return body;
                var reason = (string?)JsonNode.Parse(body)!["reason"];
                if (reason == "KEY_NOT_FOUND") return null;
                error = $"{method} {key}: {body}";
                // A new cluster raises its version shortly after it has started.
                if (response.StatusCode is < HttpStatusCode.InternalServerError and not HttpStatusCode.TooManyRequests
                    && reason != "CLUSTER_VERSION_TOO_LOW")
                    throw new InvalidOperationException(error);
            }
            // HttpClient does not wrap the SocketException of a node that is killed while it accepts the connection.
            catch (Exception e) when (e is HttpRequestException or SocketException or OperationCanceledException)
            {
                error = e.Message;
            }
        }
        throw new KvTimeoutException(error, KvOutcome.Unknown);
    }
}
