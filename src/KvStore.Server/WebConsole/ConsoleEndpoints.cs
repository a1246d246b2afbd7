using System.Text.Json;
using Grpc.Core;
using KvStore.Node.Workers;
using KvStore.Server.Http;
using KvStore.Server.Methods;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.WebConsole;

/// <summary>
/// Serves the web console on the HTTP port: its files, and a JSON API under /console/api/ that only the console uses.
/// </summary>
internal sealed class ConsoleEndpoints
{
    private const string ApiPath = "/console/api/";
    /// <summary>
    /// The size limit for the body of a read-only call. It is small because such a body is parsed before
    /// authentication, and contains at most two keys, a password or a token.
    /// </summary>
    private const int ReadBytesMax = 64 << 10;
    private const int WriteBytesMax = 8 << 20;

    private const string ContentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; "
        + "img-src data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
        + "require-trusted-types-for 'script'";

    /// <summary>
    /// The API's calls, each with the access that the console policy must allow. The authorizer applies as well.
    /// </summary>
    private static readonly Dictionary<string, (ConsoleAccessLevel Needs, Func<ConsoleRequest, Task> Serve)> Api = new()
    {
        ["session"] = (ConsoleAccessLevel.Nothing, r =>
            r.SendAsync(r.Sessions.DescribeAsync(r.Http, r.Calls), Json.SessionView)),
        ["sign-in"] = (ConsoleAccessLevel.Nothing, r => r.Query.Token is { } token
            ? r.Sessions.SignInAsync(r.Http, token.Trim())
            : r.Sessions.SignInAsync(r.Http, r.Calls, r.Query.Name, r.Query.Password)),
        ["sign-out"] = (ConsoleAccessLevel.Nothing, r => r.Sessions.SignOutAsync(r.Http)),
        ["overview"] = (ConsoleAccessLevel.Nothing, r =>
            r.SendAsync(ClusterOverview.ReadAsync(r.Calls), Json.OverviewView)),
        ["charts"] = (ConsoleAccessLevel.Nothing,
            r => r.SendAsync(LoadCharts.DrawAsync(r.Calls, r.Query.Node), Json.ChartViewArray)),
        ["events"] = (ConsoleAccessLevel.Nothing, r =>
            r.SendAsync(EventListing.ReadAsync(r.Calls, r.Query), Json.EventsView)),
        ["users"] = (ConsoleAccessLevel.Nothing, r => r.SendAsync(UserListing.ReadAsync(r.Calls), Json.UsersView)),
        ["ranges"] = (ConsoleAccessLevel.Keys, r => r.SendAsync(RangeListing.ReadAsync(r.Calls), Json.RangeViewArray)),
        ["top"] = (ConsoleAccessLevel.Keys, r => r.SendAsync(TopListing.ReadAsync(r.Calls, r.Query), Json.TopView)),
        ["slow"] = (ConsoleAccessLevel.Keys, r => r.SendAsync(SlowListing.ReadAsync(r.Calls, r.Query), Json.SlowView)),
        ["inspect"] = (ConsoleAccessLevel.Keys,
            r => r.SendAsync(InspectionListing.ReadAsync(r.Calls, r.Query.Node), Json.InspectionView)),
        ["indexes"] = (ConsoleAccessLevel.Keys,
            r => r.SendAsync(IndexListing.ReadAsync(r.Calls), Json.IndexViewArray)),
        ["locks"] = (ConsoleAccessLevel.Keys, r => r.SendAsync(LockListing.ReadAsync(r.Calls), Json.LocksView)),
        ["queues"] = (ConsoleAccessLevel.Keys, r => r.SendAsync(r.Queues.ListAsync(), Json.QueuesView)),
        ["queue"] = (ConsoleAccessLevel.Keys, r => r.SendAsync(r.Queues.DescribeAsync(), Json.QueueView)),
        ["queue-ages"] = (ConsoleAccessLevel.Keys, r =>
            r.SendAsync(r.Queues.ReadAgesAsync(), Json.DictionaryStringDouble)),
        ["requeue-dead-letters"] = (ConsoleAccessLevel.Writes, r => r.SendAsync(r.Queues.RequeueAsync(), Json.Int64)),
        ["delete-dead-letters"] = (ConsoleAccessLevel.Writes, r => r.SendAsync(r.Queues.DeleteAsync(), Json.Int64)),
        ["schedulers"] = (ConsoleAccessLevel.Keys, r => r.SendAsync(r.Schedulers.ListAsync(), Json.SchedulersView)),
        ["scheduler"] = (ConsoleAccessLevel.Keys, r => r.SendAsync(r.Schedulers.DescribeAsync(), Json.SchedulerView)),
        ["keys"] = (ConsoleAccessLevel.Keys, r => r.SendAsync(ListKeysAsync(r), Json.KeyPage)),
        ["key-sizes"] = (ConsoleAccessLevel.Keys, r => r.SendAsync(KeySizeListing.ReadAsync(r), Json.KeySizesView)),
        ["key"] = (ConsoleAccessLevel.Keys, r => r.SendAsync(r.Keys.HistoryAsync(r.Query.Key), Json.KeyHistory)),
        ["records"] = (ConsoleAccessLevel.Keys, r => r.SendAsync(RecordListing.ScanAsync(r), Json.RecordPage)),
        ["query-index"] = (ConsoleAccessLevel.Keys,
            r => r.SendAsync(RecordListing.QueryAsync(r.Calls, r.Query), Json.RecordPage)),
        ["count"] = (ConsoleAccessLevel.Keys, r => r.SendAsync(r.Keys.CountAsync(r.Query.Key), Json.Int64)),
        ["follow"] = (ConsoleAccessLevel.Keys, FollowAsync),
        ["write"] = (ConsoleAccessLevel.Writes, r => r.SendAsync(
            r.Keys.WriteAsync(r.Query.Key, r.Query.Value, r.Query.Revision, r.Query.TtlMs), Json.Boolean)),
        ["delete-prefix"] = (ConsoleAccessLevel.Writes, r =>
            r.SendAsync(r.Keys.DeletePrefixAsync(r.Query.Key, r.Query.Count), Json.PrefixDeletion)),
    };

    private readonly ConsolePolicy _policy;
    private readonly ConsoleSessions _sessions;
    private readonly NestedCalls _services;
    private readonly RequestFailures _failures;
    private readonly Dictionary<string, Func<HttpContext, Task>> _routes;

    public ConsoleEndpoints(ConsolePolicy policy, ConsoleSessions sessions, RequestPipeline pipeline,
        NestedCalls services, RequestFailures failures)
    {
        (_policy, _sessions, _services, _failures) = (policy, sessions, services, failures);
        _routes = Api.ToDictionary(call => call.Key, Func<HttpContext, Task> (call) =>
        {
            var route = ApiMethod.Route(ApiKind.Console, ApiPath + call.Key,
                call.Value.Needs == ConsoleAccessLevel.Writes ? CallEffect.Writes : CallEffect.Reads,
                TimeLimit.Unlimited,
                call.Value.Needs == ConsoleAccessLevel.Nothing ? MemoryClass.Control : MemoryClass.KeyData) with
            {
                IsStream = call.Value.Serve == FollowAsync,
            };
            var serve = pipeline.ForRoute<HttpContext>(route, http => ServeCallAsync(http, call.Value));
            return http => serve(http, new RequestContext(HttpExchange.Of(http), route));
        });
    }

    private enum ConsoleAccessLevel { Nothing, Keys, Writes }

    public static IEnumerable<string> Paths => Api.Keys.Select(name => ApiPath + name);

    private static ConsoleJson Json => ConsoleJson.Default;

    public static bool Serves(string path) =>
        path.StartsWith(ApiPath, StringComparison.Ordinal) || ConsoleAssets.Find(path) is not null;

    public async Task ServeAsync(HttpContext http)
    {
        var (path, headers) = (http.Request.Path.Value!, http.Response.Headers);
        headers.ContentSecurityPolicy = ContentSecurityPolicy;
        (headers.XContentTypeOptions, headers.CacheControl) = ("nosniff", "no-store");
        headers["Cross-Origin-Resource-Policy"] = "same-origin";
        HttpExchange.Of(http).Failures = _failures;
        try
        {
            _policy.CheckHost(http.Request);
            await (ConsoleAssets.Find(path) is { } asset
                ? ConsoleAssets.SendAsync(http.Response, asset) : ServeApiAsync(http, path[ApiPath.Length..]))
                .ConfigureAwait(false);
        }
        catch (Exception e) when (RefusalOf(e, http) is var (status, message))
        {
            // A watch that fails has already sent its status. The browser starts it again when the response ends.
            if (http.Response.HasStarted) return;
            (http.Response.StatusCode, http.Response.ContentType) = (status, "text/plain; charset=utf-8");
            await http.Response.WriteAsync(message + "\n").ConfigureAwait(false);
        }
    }

    private Task ServeApiAsync(HttpContext http, string name)
    {
        ConsolePolicy.CheckOrigin(http.Request);
        if (!_routes.TryGetValue(name, out var route))
            throw new ConsoleRefusedException(StatusCodes.Status404NotFound, "The console has no such call.");

        var exchange = HttpExchange.Of(http);
        exchange.Token = _sessions.TokenOf(http);
        exchange.AcceptsCookie = true;
        return route(http);
    }

    private async Task ServeCallAsync(HttpContext http,
        (ConsoleAccessLevel Needs, Func<ConsoleRequest, Task> Serve) call)
    {
        var refusal = call.Needs switch
        {
            ConsoleAccessLevel.Nothing => null,
            ConsoleAccessLevel.Keys => _policy.WhyKeysAreHidden,
            _ => _policy.WhyReadOnly,
        };
        if (refusal is not null) throw ConsolePolicy.Forbidden(refusal);
        HttpExchange.Of(http).IsThrottledOnce = true;
        var calls = new ConsoleCalls(_services.For(HttpExchange.Of(http)));
        if (call.Needs == ConsoleAccessLevel.Writes) await _sessions.RequireUserAsync(calls).ConfigureAwait(false);
        var body = await RequestBody
            .ReadAsync(http, call.Needs == ConsoleAccessLevel.Writes ? WriteBytesMax : ReadBytesMax)
            .ConfigureAwait(false);
        var query = JsonSerializer.Deserialize(RequestBody.WithoutByteOrderMark(body).Span, Json.ConsoleQuery)
            ?? throw new JsonException("Expected an object.");
        await call.Serve(new ConsoleRequest(http, query, calls, _sessions)).ConfigureAwait(false);
    }

    private static async Task<KeyPage> ListKeysAsync(ConsoleRequest request) => await request.Keys.ListAsync(
        request.Query.Key, request.Query.From, await request.ReadableAsync().ConfigureAwait(false))
        .ConfigureAwait(false);

    private static async Task FollowAsync(ConsoleRequest request) => await PrefixWatchStreamer.RunAsync(request.Http,
        request.Calls, request.Query.Keyspace, request.Query.Key, await request.ReadableAsync().ConfigureAwait(false))
        .ConfigureAwait(false);

    private static (int Status, string Message)? RefusalOf(Exception e, HttpContext http) => e switch
    {
        ConsoleRefusedException refused => (refused.Status, refused.Message),
        BadHttpRequestException bad => (bad.StatusCode, bad.Message),
        JsonException => (StatusCodes.Status400BadRequest, $"The request is not valid: {e.Message}"),
        _ when !RequestFailures.IsIoError(e)
            && HttpExchange.Of(http).Confine(e, "console", mayWrite: true) is { } unexpected =>
            (StatusCodes.Status500InternalServerError, unexpected.Message),
        _ when Errors.StatusOf(e) is { } status => (status.StatusCode switch
        {
            StatusCode.Internal => StatusCodes.Status500InternalServerError,
            StatusCode.Unauthenticated => StatusCodes.Status401Unauthorized,
            StatusCode.PermissionDenied => StatusCodes.Status403Forbidden,
            StatusCode.Unavailable or StatusCode.DeadlineExceeded => StatusCodes.Status503ServiceUnavailable,
            _ => StatusCodes.Status400BadRequest,
        }, status.Detail),
        _ => null,
    };
}
