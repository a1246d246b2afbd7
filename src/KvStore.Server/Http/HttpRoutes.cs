using KvStore.Node;
using KvStore.Server.Http.Endpoints;
using KvStore.Server.Methods;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Http;

/// <summary>The operations of the HTTP API. A test compares them with openapi.json.</summary>
internal static class HttpRoutes
{
    private const string Keyspace = "keyspaces/{keyspace}", Key = $"{Keyspace}/keys/{{key}}";
    private const string Queue = $"{Keyspace}/queues/{{name}}", DeadLetters = $"{Queue}/dead-letters";
    private const string Index = $"{Keyspace}/indexes/{{name}}";
    private const string Scheduler = $"{Keyspace}/schedulers/{{name}}", ScheduledJob = $"{Scheduler}/jobs/{{id}}";

    private static readonly string[] Read = ["keyEncoding", "consistency", "maxStalenessMs"];
    private static readonly string[] Write = ["keyEncoding", "fenceLock", "fenceToken"];
    private static readonly string[] Interval = ["prefix", "start", "end"];
    private static readonly string[] Prefix = ["keyEncoding", "prefix"];
    private static readonly string[] IndexRead = [.. Prefix, "consistency"];
    private static readonly string[] Filter = [IndexQueryEndpoints.Equal, "gt", "ge", "lt", "le", "startsWith"];

    public static HttpRoute[] All { get; } =
    [
        Batchable("GET", Key, KeyEndpoints.GetAsync, [.. Read, "revision"]),
        Batchable("PUT", Key, KeyEndpoints.PutAsync, [.. Write, "ttlMs", "keepTtl", "lease"]),
        Batchable("PATCH", Key, KeyEndpoints.PatchAsync, [.. Write, "ttlMs", "lease"]),
        Batchable("DELETE", Key, KeyEndpoints.DeleteAsync, Write),
        Batchable("HEAD", Key, KeyEndpoints.GetAsync, [.. Read, "revision"]),
        new("GET", $"{Keyspace}/keys", ListEndpoints.ListAsync,
            [.. Read, .. Interval, "reverse", "limit", "delimiter", "keysOnly", "cursor", "snapshot"])
            { TimeLimit = TimeLimit.Unlimited },
        new("GET", $"{Keyspace}/count", ListEndpoints.CountAsync, [.. Read, .. Interval, "snapshot"])
            { TimeLimit = TimeLimit.Unlimited },
        Batchable("POST", $"{Keyspace}/transactions", TransactionEndpoints.CommitAsync, []),
        new("POST", $"{Keyspace}/batch", BatchEndpoints.ServeAsync)
            { Memory = MemoryClass.Batch, TimeLimit = TimeLimit.Unlimited },
        new("GET", $"{Keyspace}/watch", WatchEndpoints.WatchAsync,
            ["keyEncoding", "key", .. Interval, "previous", "after", "fromRevision"]) { IsStream = true },
        new("GET", $"{Keyspace}/indexes", IndexEndpoints.ListAsync, Prefix),
        new("GET", Index, IndexEndpoints.DescribeAsync, [.. Prefix, "waitMs"]),
        new("PUT", Index, IndexEndpoints.CreateAsync, [.. Prefix, "waitMs"]),
        new("GET", $"{Index}/query", IndexQueryEndpoints.QueryByUrlAsync,
            [.. IndexRead, .. Filter, "reverse", "limit", "cursor", "snapshot"]),
        new("POST", $"{Index}/query", IndexQueryEndpoints.QueryByBodyAsync, IndexRead) { Effect = CallEffect.Reads },
        new("GET", $"{Index}/count", IndexQueryEndpoints.CountByUrlAsync, [.. IndexRead, .. Filter]),
        new("POST", $"{Index}/count", IndexQueryEndpoints.CountByBodyAsync, IndexRead) { Effect = CallEffect.Reads },
        new("POST", $"{Index}/verify", IndexEndpoints.VerifyAsync, Prefix),
        new("POST", $"{Index}/drop", IndexEndpoints.DropAsync, [.. Prefix, "waitMs"]),
        new("POST", $"{Keyspace}/rate-limiters/{{name}}/acquire", RateLimiterEndpoints.AcquireAsync),
        new("GET", Queue, QueueEndpoints.CountAsync) { TimeLimit = TimeLimit.Unlimited },
        new("POST", $"{Queue}/jobs", QueueEndpoints.EnqueueAsync, "notBeforeMs"),
        new("PUT", $"{Queue}/jobs/{{id}}", QueueEndpoints.TryEnqueueAsync, "notBeforeMs"),
        new("DELETE", $"{Queue}/jobs/{{id}}", QueueEndpoints.CancelAsync),
        new("GET", $"{Queue}/wait", QueueEndpoints.WaitAsync, "waitMs") { IsStream = true },
        new("POST", $"{Queue}/take", QueueEndpoints.TakeAsync) { IsStream = true },
        new("POST", $"{Queue}/complete", QueueEndpoints.CompleteAsync) { ContinuesWork = true },
        new("POST", $"{Queue}/fail", QueueEndpoints.FailAsync) { ContinuesWork = true },
        new("POST", $"{Queue}/release", QueueEndpoints.ReleaseAsync) { ContinuesWork = true },
        new("GET", $"{Queue}/status", QueueEndpoints.DescribeAsync) { TimeLimit = TimeLimit.Unlimited },
        new("GET", DeadLetters, DeadLetterEndpoints.ListAsync, "limit", "cursor"),
        new("POST", $"{DeadLetters}/retry-all",
            call => DeadLetterEndpoints.ChangeBatchAsync(call, DeadLetterEndpoints.Retry)),
        new("POST", $"{DeadLetters}/delete-all",
            call => DeadLetterEndpoints.ChangeBatchAsync(call, DeadLetterEndpoints.Delete)),
        new("POST", $"{DeadLetters}/{{id}}/retry",
            call => DeadLetterEndpoints.ChangeOneAsync(call, DeadLetterEndpoints.Retry)),
        new("DELETE", $"{DeadLetters}/{{id}}",
            call => DeadLetterEndpoints.ChangeOneAsync(call, DeadLetterEndpoints.Delete)),
        new("GET", $"{Scheduler}/jobs", ScheduleEndpoints.ListAsync, "limit", "cursor"),
        new("PUT", ScheduledJob, ScheduleEndpoints.ScheduleAsync),
        new("DELETE", ScheduledJob, ScheduleEndpoints.DeleteAsync),
        new("POST", $"{ScheduledJob}/pause", ScheduleEndpoints.PauseAsync),
        new("POST", $"{ScheduledJob}/resume", ScheduleEndpoints.ResumeAsync),
        new("POST", $"{ScheduledJob}/run", ScheduleEndpoints.RunNowAsync),
        new("GET", $"{Scheduler}/failures", JobFailureEndpoints.ListAsync, "limit", "cursor"),
        new("GET", $"{Scheduler}/wait", JobRunEndpoints.WaitAsync, "waitMs") { IsStream = true },
        new("POST", $"{Scheduler}/take", JobRunEndpoints.TakeAsync) { IsStream = true },
        new("POST", $"{Scheduler}/complete", JobRunEndpoints.CompleteAsync) { ContinuesWork = true },
        new("POST", $"{Scheduler}/fail", JobRunEndpoints.FailAsync) { ContinuesWork = true },
        new("POST", $"{Scheduler}/release", JobRunEndpoints.ReleaseAsync) { ContinuesWork = true },
        new("POST", "leases", LeaseEndpoints.GrantAsync),
        new("GET", "leases/{lease}", LeaseEndpoints.DescribeAsync),
        new("DELETE", "leases/{lease}", LeaseEndpoints.RevokeAsync),
        new("POST", "leases/{lease}/renew", LeaseEndpoints.RenewAsync),
        new("GET", "locks/{name}", LockEndpoints.DescribeAsync),
        new("POST", "locks/{name}/acquire", LockEndpoints.AcquireAsync) { Memory = MemoryClass.LockWait },
        new("POST", "locks/{name}/release", LockEndpoints.ReleaseAsync),
        new("GET", "elections/{name}", LockEndpoints.GetLeaderAsync),
        new("GET", "elections/{name}/watch", LockEndpoints.WatchLeaderAsync) { IsStream = true },
        new("POST", "elections/{name}/campaign", LockEndpoints.CampaignAsync) { Memory = MemoryClass.LockWait },
        new("POST", "elections/{name}/proclaim", LockEndpoints.ProclaimAsync),
        new("POST", "elections/{name}/resign", LockEndpoints.ResignAsync),
        new("POST", "keyspaces", ClusterEndpoints.CreateKeyspaceAsync),
        new("GET", $"{Keyspace}/settings", ClusterEndpoints.DescribeKeyspaceAsync) { Memory = MemoryClass.Control },
        new("POST", $"{Keyspace}/drop", ClusterEndpoints.DropKeyspaceAsync)
            { Memory = MemoryClass.Control, TimeLimit = TimeLimit.Unlimited },
        new("GET", "nodes", ClusterEndpoints.ListNodesAsync),
        new("POST", "tokens", PublicEndpoints.SignInAsync) { IsPublic = true },
        new("GET", "openapi.json", PublicEndpoints.DescribeApiAsync) { IsPublic = true },
    ];

    /// <summary>All routes, followed by those that HTTP implies: HEAD wherever GET ends, and OPTIONS.</summary>
    public static HttpRoute[] Served { get; } =
    [
        .. All,
        .. All.Where(route => route is { Method: "GET", IsStream: false, Template: not Key })
            .Select(get => get with { Method = "HEAD" }),
        .. All.GroupBy(route => route.Template).Select(path => new HttpRoute(
            "OPTIONS", path.Key, SendOptionsAsync, [.. path.SelectMany(route => route.Query).Distinct()])),
    ];

    /// <summary>Returns the request's route, and stores its path parameters in the target.</summary>
    /// <exception cref="ProblemException">No route has the path and the method, or honours the headers.</exception>
    public static HttpRoute Find(RouteExchange exchange, RequestTarget target)
    {
        var method = exchange.Method;
        foreach (var route in Served)
        {
            if (route.Method != method || !target.Match(route)) continue;
            RequestHeaders.Check(exchange, route);
            return route;
        }
        if (MethodsOf(target) is not { Length: > 0 } allowed)
            throw new ProblemException(new Problem(NodeErrorCode.NotFound,
                "the HTTP API has no such path; /v1/openapi.json lists all paths"));
        exchange.ResponseHeaders.Allow = allowed;
        throw ProblemException.Invalid(
            $"this path does not accept {method}; use one of {allowed}", StatusCodes.Status405MethodNotAllowed);
    }

    /// <summary>A batch lasts as long as its slowest item, so these routes have the short time limit.</summary>
    private static HttpRoute Batchable(string method, string template, Func<HttpCall, Task> handler, string[] query) =>
        new(method, template, handler, query) { IsBatchable = true, TimeLimit = TimeLimit.Short };

    private static string MethodsOf(RequestTarget target) =>
        string.Join(", ", Served.Where(target.Match).Select(route => route.Method).Distinct());

    private static Task SendOptionsAsync(HttpCall call)
    {
        call.Http.Response.Headers.Allow = MethodsOf(new RequestTarget(call.Target.Original));
        call.SendNoContent();
        return Task.CompletedTask;
    }
}
