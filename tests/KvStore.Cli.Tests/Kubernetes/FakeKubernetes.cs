using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using KvStore.Cli.Kubernetes;
using KvStore.Cli.Output;

namespace KvStore.Cli.Tests.Kubernetes;

/// <summary>
/// An in-memory fake of the Kubernetes API server, with one Helm release. tests/scripts/chart.sh tests against a real
/// API server.
/// </summary>
internal sealed class FakeKubernetes : HttpMessageHandler
{
    private readonly Lock _lock = new();

    public FakeKubernetes() => Api = new KubernetesApi(
        new HttpClient(this, disposeHandler: false) { BaseAddress = new Uri("https://127.0.0.1") }, () => "token")
    {
        RetryInterval = TimeSpan.Zero,
    };

    public KubernetesApi Api { get; }

    public HelmRelease Release { get; set; } = new("kv", "shop");

    /// <summary>The stored objects by path.</summary>
    public Dictionary<string, JsonNode> Objects { get; } = [];

    /// <summary>The successful requests that changed something, as "METHOD PATH".</summary>
    public List<string> Changes { get; } = [];

    /// <summary>
    /// Injects failures. It receives a request as "METHOD PATH", and returns an error status, or null to serve the
    /// request.
    /// </summary>
    public Func<string, HttpStatusCode?> Failure { get; set; } = _ => null;

    /// <summary>Simulates a controller that acts before a request, given as "METHOD PATH", is served.</summary>
    public Func<string, Task> BeforeRequest { get; set; } = _ => Task.CompletedTask;

    /// <summary>The output of the chart's jobs.</summary>
    public StringWriter Log { get; } = new();

    public CommandContext Context => new(new CliConsole(Stream.Null, Log, Stream.Null, _ => null),
        "", new CredentialPaths(null, null, null), TimeSpan.FromSeconds(60), "default", OutputFormat.Text, default);

    public ReleaseHooks Hooks => new(Api, Release, Context);

    public CertificatePublisher Publisher(TimeProvider? time = null) => new(Api, Release,
        new SecretAuthorityIssuer(Api, Release, time ?? TimeProvider.System), TimeProvider.System, Log);

    public Task PrepareAsync(int replicas, string? storageSize = null) =>
        Hooks.PrepareAsync(replicas, storageSize, ["app"], Publisher(), CancellationToken.None);

    public Dictionary<string, string> Secret(string name) => Objects[$"{Release.Secrets}/{name}"]["data"]!.AsObject()
        .ToDictionary(entry => entry.Key,
            entry => Encoding.UTF8.GetString(Convert.FromBase64String((string)entry.Value!)));

    /// <summary>Stores a node's StatefulSet, whose revision is "new", and its pod.</summary>
    public JsonNode SetPod(int ordinal, string revision, bool isReady, bool isRunning = true)
    {
        Objects[$"{Release.StatefulSets}/{Release.Node(ordinal)}"] = JsonNode.Parse("""
            { "metadata": { "generation": 2 }, "status": { "observedGeneration": 2, "updateRevision": "new" },
              "spec": { "volumeClaimTemplates": [{ "spec": { "resources": { "requests": { "storage": "1Ti" } } } }] } }
            """)!;
        return Objects[$"{Release.Pods}/{Release.Pod(ordinal)}"] = JsonNode.Parse($$"""
            { "metadata": { "uid": "{{ordinal}}-{{revision}}",
                "labels": { "controller-revision-hash": "{{revision}}" } },
              "status": { "conditions": [{ "type": "Ready", "status": "{{isReady}}" }],
                "containerStatuses": [{ "name": "node", "state": { "{{(isRunning ? "running" : "waiting")}}": {} } }] }
            }
            """)!;
    }

    public void AddVolumeClaim(int ordinal, string size = "1Ti")
    {
        var claim = Release.NewObject("v1", "PersistentVolumeClaim", Release.VolumeClaim(ordinal));
        claim["metadata"]!["resourceVersion"] = "0";
        claim["spec"] = JsonNode.Parse($$"""{ "resources": { "requests": { "storage": "{{size}}" } } }""");
        Objects[$"{Release.VolumeClaims}/{Release.VolumeClaim(ordinal)}"] = claim;
    }

    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request,
        CancellationToken cancellationToken)
    {
        var body = request.Content is null
            ? null : JsonNode.Parse(await request.Content.ReadAsStringAsync(cancellationToken));
        var (method, path) = (request.Method.Method, request.RequestUri!.AbsolutePath);
        await BeforeRequest($"{method} {path}");
        lock (_lock)
        {
            var (status, result) = Failure($"{method} {path}") is { } failure
                ? (failure, null) : Serve(method, path, body);
            if (status == HttpStatusCode.OK && method != "GET") Changes.Add($"{method} {path}");
            return new HttpResponseMessage(status)
            {
                Content = new StringContent((result ?? new JsonObject { ["message"] = $"{status}" }).ToJsonString()),
            };
        }
    }

    private (HttpStatusCode, JsonNode?) Serve(string method, string path, JsonNode? body)
    {
        if (path == Release.VolumeClaims)
        {
            var claims = Objects.Where(each => each.Key.StartsWith(path, StringComparison.Ordinal));
            return (HttpStatusCode.OK,
                new JsonObject { ["items"] = new JsonArray([.. claims.Select(each => each.Value.DeepClone())]) });
        }
        if (path.EndsWith("/eviction", StringComparison.Ordinal)) (method, path) = ("DELETE", path[..^9]);
        if (method == "POST") path += $"/{body!["metadata"]!["name"]}";
        var stored = Objects.GetValueOrDefault(path);
        if (stored is null && method != "POST") return (HttpStatusCode.NotFound, null);
        if (method == "DELETE") Objects.Remove(path);
        if (method is "GET" or "DELETE") return (HttpStatusCode.OK, stored);
        if ((string?)stored?["metadata"]!["resourceVersion"] != (string?)body!["metadata"]!["resourceVersion"])
            return (HttpStatusCode.Conflict, null);
        body["metadata"]!["resourceVersion"] = $"{Changes.Count}";
        return (HttpStatusCode.OK, Objects[path] = body);
    }
}
