using System.Net;
using System.Net.Http.Headers;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using KvStore.Shared.Tls;

namespace KvStore.Cli.Kubernetes;

/// <summary>
/// A minimal client of the Kubernetes API. It retries while the API server is unavailable, and reports every other
/// failure as a <see cref="CommandException"/>.
/// </summary>
/// <param name="http">Has the API server as its base address. This instance disposes it.</param>
/// <param name="token">Returns the current token, which the kubelet replaces during long commands.</param>
internal sealed class KubernetesApi(HttpClient http, Func<string> token) : IDisposable
{
    private const int AttemptsMax = 30;

    public TimeSpan RetryInterval { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>The namespace of the pod in which the command runs.</summary>
    public static string OwnNamespace() => File.ReadAllText($"{PodServiceAccount.Directory}/namespace").Trim();

    /// <summary>Connects with the service account of the pod in which the command runs.</summary>
    public static KubernetesApi InPod(CliConsole console)
    {
        var address = PodServiceAccount.ApiServerIn(console.Environment)
            ?? throw new CommandException(ExitCode.Usage, "this command runs only in the pods of the Helm chart, where "
                + "KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are set (docs/operating/kubernetes.md)");
        var http = new HttpClient(PodServiceAccount.CreateHandler())
        {
            BaseAddress = address, Timeout = TimeSpan.FromSeconds(20),
        };
        return new KubernetesApi(http, PodServiceAccount.ReadToken);
    }

    /// <summary>Returns null if the object does not exist.</summary>
    public Task<JsonNode?> FindAsync(string path, CancellationToken cancellationToken) =>
        SendAsync(HttpMethod.Get, path, null, [HttpStatusCode.NotFound], cancellationToken);

    public async Task<JsonNode> GetAsync(string path, CancellationToken cancellationToken) =>
        (await SendAsync(HttpMethod.Get, path, null, [], cancellationToken))!;

    /// <summary>
    /// Creates an object that has no resource version. Otherwise it updates the object, and fails if another process
    /// has changed it since it was read. Returns the stored object.
    /// </summary>
    public async Task<JsonNode> SaveAsync(string collection, JsonNode item, CancellationToken cancellationToken) =>
        (item["metadata"]!["resourceVersion"] is null
            ? await SendAsync(HttpMethod.Post, collection, item, [], cancellationToken)
            : await SendAsync(HttpMethod.Put, $"{collection}/{item["metadata"]!["name"]}", item, [],
                cancellationToken))!;

    /// <summary>Deletes an object. A missing object is not an error.</summary>
    public Task DeleteAsync(string path, CancellationToken cancellationToken) =>
        SendAsync(HttpMethod.Delete, path, null, [HttpStatusCode.NotFound], cancellationToken);

    /// <summary>
    /// Deletes a pod regardless of the disruption budget. Returns false if the pod has been replaced.
    /// </summary>
    public async Task<bool> TryDeleteAsync(string pods, string name, string uid, CancellationToken cancellationToken) =>
        await SendAsync(HttpMethod.Delete, $"{pods}/{name}", OnlyWith(uid),
            [HttpStatusCode.NotFound, HttpStatusCode.Conflict], cancellationToken) is not null;

    /// <summary>Returns false if the disruption budget forbids the eviction, or if the pod has been replaced.</summary>
    public async Task<bool> TryEvictAsync(string pods, string name, string uid, CancellationToken cancellationToken)
    {
        var eviction = new JsonObject
        {
            ["apiVersion"] = "policy/v1", ["kind"] = "Eviction", ["metadata"] = new JsonObject { ["name"] = name },
            ["deleteOptions"] = OnlyWith(uid),
        };
        return await SendAsync(HttpMethod.Post, $"{pods}/{name}/eviction", eviction,
            [HttpStatusCode.TooManyRequests, HttpStatusCode.NotFound, HttpStatusCode.Conflict], cancellationToken)
            is not null;
    }

    public void Dispose() => http.Dispose();

    private static JsonObject OnlyWith(string uid) => new() { ["preconditions"] = new JsonObject { ["uid"] = uid } };

    /// <summary>
    /// Sends a request. Returns null if the response has one of the <paramref name="expected"/> error codes.
    /// </summary>
    private async Task<JsonNode?> SendAsync(HttpMethod method, string path, JsonNode? body, HttpStatusCode[] expected,
        CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            var (status, text) = await AttemptAsync(method, path, body, cancellationToken);
            if (status is >= HttpStatusCode.OK and < HttpStatusCode.MultipleChoices)
                return ParseObject(text) ?? throw Failure(ExitCode.Error, "the response is not a JSON object");
            if (expected.Contains(status)) return null;
            var isTransient = status is HttpStatusCode.TooManyRequests or >= HttpStatusCode.InternalServerError;
            if (!isTransient || attempt == AttemptsMax)
                throw Failure(
                    isTransient ? ExitCode.Unavailable
                    : status is HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden ? ExitCode.Permission
                    : ExitCode.Error, ParseObject(text)?["message"]?.ToString() ?? text.Trim());
            await Ambient.Delay(RetryInterval, cancellationToken);
        }

        CommandException Failure(ExitCode code, string reason) =>
            new(code, $"the Kubernetes API call {method} {path} failed: {reason}");
    }

    private async Task<(HttpStatusCode Status, string Text)> AttemptAsync(HttpMethod method, string path,
        JsonNode? body, CancellationToken cancellationToken)
    {
        using var request = new HttpRequestMessage(method, path);
        request.Headers.Authorization = new AuthenticationHeaderValue("Bearer", token());
        if (body is not null)
            request.Content = new StringContent(body.ToJsonString(), Encoding.UTF8, "application/json");
        try
        {
            using var response = await http.SendAsync(request, cancellationToken);
            return (response.StatusCode, await response.Content.ReadAsStringAsync(cancellationToken));
        }
        catch (Exception e) when (e is HttpRequestException
            || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            return (HttpStatusCode.ServiceUnavailable, e.GetBaseException().Message);
        }
    }

    private static JsonObject? ParseObject(string text)
    {
        try
        {
            return JsonNode.Parse(text) as JsonObject;
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
