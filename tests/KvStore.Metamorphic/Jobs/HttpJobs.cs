using System.Net;
using System.Text.Json.Nodes;
using KvStore.Metamorphic.Stack;
using KvStore.Simulation.World;

namespace KvStore.Metamorphic.Jobs;

/// <summary>
/// A process that uses the HTTP API as the Python and TypeScript SDKs do. It sends some writes twice with one
/// idempotency key, as if their response had been lost.
/// </summary>
internal sealed class HttpJobs(TestCluster cluster, JobRules rules, VirtualRandom random) : IJobApi, IDisposable
{
    private readonly HttpMessageInvoker _http = new(cluster.OpenHttp());
    private readonly Uri _root = new($"http://127.0.0.1/v1/keyspaces/{rules.Keyspace}/"
        + $"{(rules.IsScheduler ? "schedulers" : "queues")}/{JobRules.Name}/");
    private readonly HashSet<string> _renewed = [];
    private int _writes;

    private long Now => cluster.Time.GetUtcNow().ToUnixTimeMilliseconds();

    private JsonObject Retries =>
        rules.IsScheduler ? [] : new() { ["maxAttempts"] = rules.MaxAttempts, ["retryDelayMs"] = rules.RetryDelay };

    public async Task<IAttempt?> TakeAsync(long waitMs)
    {
        var options = Retries;
        (options["ttlMs"], options["waitMs"]) = (JobRules.TimeToLive, waitMs);
        // A worker that waits for availability first must not miss a job either.
        if (waitMs > 0 && random.Chance(50) && !(bool)(await GetAsync($"wait?waitMs={waitMs}"))["available"]!)
            return null;
        if (await SendAsync(HttpMethod.Post, "take", options.ToJsonString()) is not { } job) return null;
        var lease = (string)job["lease"]!;
        _renewed.Add(lease);
        _ = RenewAsync(lease);
        return new Attempt(this, rules, job, lease);
    }

    public void Crash() => _renewed.Clear();

    public async Task<string?> EnqueueAsync(string? id, string payload, long delayMs, bool inTransaction)
    {
        var due = delayMs == 0 ? 0 : Now + delayMs;
        if (inTransaction)
        {
            var job = new JsonObject
            {
                ["queue"] = JobRules.Name, ["id"] = id, ["payload"] = payload, ["notBeforeMs"] = due,
                ["ifAbsent"] = true,
            };
            var body = new JsonObject { ["then"] = new JsonArray(new JsonObject { ["enqueue"] = job }) };
            return (string?)(await PostAsync("../../transactions", body))!["results"]![0]!["id"];
        }
        return id is null ? (string?)(await WriteAsync(HttpMethod.Post, $"jobs?notBeforeMs={due}", payload))!["id"]
            : (bool)(await WriteAsync(HttpMethod.Put, $"jobs/{id}?notBeforeMs={due}", payload))!["added"]! ? id : null;
    }

    public async Task<bool> CancelAsync(string id) => await ChangeAsync(HttpMethod.Delete, $"jobs/{id}") == 1;

    public async Task<JobCounts> CountAsync()
    {
        var (status, total) = (await GetAsync("status"), await GetAsync($"../{JobRules.Name}"));
        return new((long)total["count"]!, (long)status["ready"]!, (long)status["delayed"]!,
            (long)status["deadLetters"]!, Running: null);
    }

    public async Task<long> ChangeDeadLettersAsync(string? id, bool retries)
    {
        if (id is not null)
            return await (retries ? ChangeAsync(HttpMethod.Post, $"dead-letters/{id}/retry")
                : ChangeAsync(HttpMethod.Delete, $"dead-letters/{id}"));
        var batch = await SendAsync(HttpMethod.Post, $"dead-letters/{(retries ? "retry" : "delete")}-all", "{}");
        return (long)batch!["count"]!;
    }

    public async Task<List<Failure>> ListFailuresAsync() =>
        (await ListAsync(rules.IsScheduler ? "failures" : "dead-letters")).ConvertAll(item => new Failure(
            (string)item["id"]!, (string)item["payload"]!, (long?)item["scheduledForMs"] ?? 0, (long)item["attempts"]!,
            (string)item["reason"]!));

    public async Task<long> ScheduleAsync(string id, string payload, long? at)
    {
        var schedule = new JsonObject
        {
            ["atMs"] = at, ["cron"] = at is null ? JobRules.Cron : null, ["payload"] = payload, ["missedRuns"] = "all",
            ["maxAttempts"] = rules.MaxAttempts, ["retryDelayMs"] = rules.RetryDelay,
        };
        // The response depends on the time, so this request is not repeated.
        return (long)(await SendAsync(HttpMethod.Put, $"jobs/{id}", schedule.ToJsonString()))!["nextRunMs"]!;
    }

    public async Task<bool> ChangeAsync(string id, ScheduleChange change) => await (change == ScheduleChange.Delete
        ? ChangeAsync(HttpMethod.Delete, $"jobs/{id}")
        : ChangeAsync(HttpMethod.Post, $"jobs/{id}/{change.ToString().ToLowerInvariant()}")) == 1;

    public async Task<List<ListedJob>> ListAsync() => (await ListAsync("jobs")).ConvertAll(item => new ListedJob(
        (string)item["id"]!, (string)item["payload"]!, (bool)item["paused"]!, (long)item["nextRunMs"]!,
        (long)item["attempts"]!));

    public void Dispose()
    {
        _renewed.Clear();
        _http.Dispose();
    }

    private async Task RenewAsync(string lease)
    {
        // A failed renewal ends this task. If the worker still holds the job, the model then reports its loss.
        while (true)
        {
            await cluster.Time.PassAsync(JobRules.TimeToLive / 3e3);
            if (!_renewed.Contains(lease)) return;
            await SendAsync(HttpMethod.Post, $"/v1/leases/{lease}/renew");
        }
    }

    private async Task<List<JsonNode>> ListAsync(string path)
    {
        List<JsonNode> items = [];
        for (var cursor = ""; cursor is not null;)
        {
            var page = await GetAsync($"{path}?limit=3{(cursor.Length > 0 ? $"&cursor={cursor}" : "")}");
            items.AddRange(page["items"]!.AsArray().OfType<JsonNode>());
            cursor = (string?)page["cursor"];
        }
        return items;
    }

    private async Task<long> ChangeAsync(HttpMethod method, string path) =>
        (long)(await WriteAsync(method, path, ""))!["count"]!;

    private async Task<JsonNode> GetAsync(string path) => (await SendAsync(HttpMethod.Get, path))!;

    private Task<JsonNode?> PostAsync(string path, JsonObject body) =>
        WriteAsync(HttpMethod.Post, path, body.ToJsonString());

    private async Task<JsonNode?> WriteAsync(HttpMethod method, string path, string body)
    {
        if (random.Chance(70)) return await SendAsync(method, path, body);
        var key = $"write-{++_writes}";
        var (first, second) = (await SendAsync(method, path, body, key), await SendAsync(method, path, body, key));
        return JsonNode.DeepEquals(first, second) ? first
            : throw new ViolationException($"{method} {path} has returned {first}, but {second} when it was repeated");
    }

    private async Task<JsonNode?> SendAsync(HttpMethod method, string path, string body = "", string? key = null)
    {
        using var request = new HttpRequestMessage(method, new Uri(_root, path)) { Content = new StringContent(body) };
        if (key is not null) request.Headers.Add("Idempotency-Key", key);
        using var response = await _http.SendAsync(request, CancellationToken.None);
        var text = await response.Content.ReadAsStringAsync();
        return !response.IsSuccessStatusCode
            ? throw new HttpRequestException($"{method} {path}: {text}", null, response.StatusCode)
            : text.Length == 0 ? null : JsonNode.Parse(text);
    }

    private sealed class Attempt(HttpJobs api, JobRules rules, JsonNode job, string lease) : IAttempt
    {
        public Delivery Delivery { get; } = new((string)job["id"]!, (string)job["payload"]!, (long)job["attempt"]!,
            (long?)job["scheduledForMs"] ?? 0);

        public async Task<bool> CompleteAsync(string? counter)
        {
            try
            {
                if (counter is null) return (bool)(await EndAsync("complete", []))!["succeeded"]!;
                // A completion whose condition fails must leave the job with its worker.
                var refused = await api.PostAsync("complete", Effects(isRefused: true));
                return !(bool)refused!["succeeded"]!
                    && (bool)(await EndAsync("complete", Effects(isRefused: false)))!["succeeded"]!;
            }
            catch (HttpRequestException e) when (e.StatusCode is HttpStatusCode.NotFound or HttpStatusCode.Conflict)
            {
                await RevokeAsync();
                return false;
            }

            JsonObject Effects(bool isRefused) => new()
            {
                ["receipt"] = (string)job["receipt"]!,
                ["if"] = isRefused ? new JsonArray(new JsonObject { ["key"] = "missing", ["exists"] = true }) : [],
                ["then"] = new JsonArray(
                    new JsonObject { ["update"] = new JsonObject { ["key"] = counter, ["increment"] = "1" } }),
            };
        }

        public Task FailAsync(string reason)
        {
            var body = api.Retries;
            body["reason"] = reason;
            return EndAsync("fail", body);
        }

        public Task PutBackAsync() => EndAsync("release", []);

        public Task AbandonAsync() =>
            rules.FailsWhenAbandoned(Delivery.Attempt) ? FailAsync(JobRules.NoResult) : RevokeAsync();

        private Task<JsonNode?> RevokeAsync()
        {
            api._renewed.Remove(lease);
            return api.SendAsync(HttpMethod.Delete, $"/v1/leases/{lease}");
        }

        private Task<JsonNode?> EndAsync(string action, JsonObject body)
        {
            api._renewed.Remove(lease);
            body["receipt"] = (string)job["receipt"]!;
            return api.PostAsync(action, body);
        }
    }
}
