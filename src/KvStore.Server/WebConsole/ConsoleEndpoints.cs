using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Grpc.Core;
using KvStore.Server.Grpc;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Server.WebConsole;

/// <summary>
/// Serves the web console on the HTTP port: its files, and a JSON API under /console/api/ that only the console uses.
/// </summary>
internal sealed class ConsoleEndpoints(ConsolePolicy policy, ConsoleSessions sessions, LocalServices services)
{
    private const string ApiPath = "/console/api/";
    private const int RequestBytesMax = 8 << 20;

    private const string ContentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; "
        + "img-src data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
        + "require-trusted-types-for 'script'";

    public static bool Serves(string path) =>
        path.StartsWith(ApiPath, StringComparison.Ordinal) || ConsoleAssets.Find(path) is not null;

    public async Task ServeAsync(HttpContext http)
    {
        var (path, headers) = (http.Request.Path.Value!, http.Response.Headers);
        headers.ContentSecurityPolicy = ContentSecurityPolicy;
        (headers.XContentTypeOptions, headers.CacheControl) = ("nosniff", "no-store");
        headers["Cross-Origin-Resource-Policy"] = "same-origin";
        try
        {
            policy.CheckHost(http.Request);
            await (ConsoleAssets.Find(path) is { } asset
                ? ConsoleAssets.SendAsync(http.Response, asset) : ServeApiAsync(http, path[ApiPath.Length..]))
                .ConfigureAwait(false);
        }
        catch (Exception e) when (RefusalOf(e) is var (status, message))
        {
            // A watch that fails has already sent its status. The browser starts it again when the response ends.
            if (http.Response.HasStarted) return;
            (http.Response.StatusCode, http.Response.ContentType) = (status, "text/plain; charset=utf-8");
            await http.Response.WriteAsync(message + "\n").ConfigureAwait(false);
        }
    }

    private async Task ServeApiAsync(HttpContext http, string name)
    {
        ConsolePolicy.CheckOrigin(http.Request);
        http.Features.GetRequiredFeature<IHttpMaxRequestBodySizeFeature>().MaxRequestBodySize = RequestBytesMax;
        var json = ConsoleJson.Default;
        var query = await http.Request.ReadFromJsonAsync(json.ConsoleQuery, http.RequestAborted).ConfigureAwait(false)
            ?? throw new JsonException("Expected an object.");
        var calls = new ConsoleCalls(services.For(http, sessions.TokenOf(http)));
        var keys = new KeyBrowser(calls, query.Keyspace);
        if ((name is "write" or "delete-prefix" ? policy.WhyReadOnly(http)
            : name is "session" or "sign-in" or "sign-out" or "overview" or "charts" or "users" ? null
            : policy.WhyKeysAreHidden(http)) is { } refusal)
            throw ConsolePolicy.Forbidden(refusal);

        await (name switch
        {
            "session" => SendAsync(sessions.DescribeAsync(http, calls), json.SessionView),
            "sign-in" => sessions.SignInAsync(http, calls, query.Name, query.Password),
            "sign-out" => sessions.SignOutAsync(http),
            "overview" => SendAsync(ClusterOverview.ReadAsync(calls), json.OverviewView),
            "charts" => SendAsync(LoadCharts.DrawAsync(calls), json.ChartViewArray),
            "ranges" => SendAsync(RangeListing.ReadAsync(calls), json.RangeViewArray),
            "keys" => SendAsync(ListKeysAsync(), json.KeyPage),
            "key" => SendAsync(keys.HistoryAsync(query.Key), json.KeyHistory),
            "count" => SendAsync(keys.CountAsync(query.Key), json.Int64),
            "write" => SendAsync(keys.WriteAsync(query.Key, query.Value, query.Revision), json.Boolean),
            "delete-prefix" => SendAsync(keys.DeletePrefixAsync(query.Key), json.Int64),
            "follow" => FollowAsync(),
            "locks" => SendAsync(LockListing.ReadAsync(calls), json.LocksView),
            "users" => SendAsync(UserListing.ReadAsync(calls), json.UsersView),
            _ => throw new ConsoleRefusedException(StatusCodes.Status404NotFound, "The console has no such call."),
        }).ConfigureAwait(false);

        async Task SendAsync<T>(Task<T> result, JsonTypeInfo<T> type) =>
            await http.Response.WriteAsJsonAsync(await result.ConfigureAwait(false), type).ConfigureAwait(false);

        async Task<KeyPage> ListKeysAsync() => await keys.ListAsync(query.Key, query.From,
            await sessions.ReadableAsync(calls, query.Keyspace).ConfigureAwait(false)).ConfigureAwait(false);

        async Task FollowAsync() => await PrefixFollower.RunAsync(http, calls, query.Keyspace, query.Key,
            await sessions.ReadableAsync(calls, query.Keyspace).ConfigureAwait(false)).ConfigureAwait(false);
    }

    private static (int Status, string Message)? RefusalOf(Exception e) => e switch
    {
        ConsoleRefusedException refused => (refused.Status, refused.Message),
        JsonException => (StatusCodes.Status400BadRequest, $"The request is not valid: {e.Message}"),
        RpcException { Status: var status } => (status.StatusCode switch
        {
            StatusCode.Unauthenticated => StatusCodes.Status401Unauthorized,
            StatusCode.PermissionDenied => StatusCodes.Status403Forbidden,
            StatusCode.Unavailable or StatusCode.DeadlineExceeded => StatusCodes.Status503ServiceUnavailable,
            _ => StatusCodes.Status400BadRequest,
        }, status.Detail),
        _ => null,
    };
}
