using System.Buffers.Text;
using System.Text;
using KvStore.Node;
using KvStore.Server.Access;
using KvStore.Server.Accounts;
using KvStore.Server.Metrics;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Http;

/// <summary>Authorizes metrics scrapers by certificate, token or HTTP Basic authentication (RFC 7617).</summary>
internal sealed class MetricsAccess(AccessGate gate, CallerAuthenticator callers, PasswordAuthenticator signIns)
{
    private const string Basic = "Basic ";

    public RequestDelegate Guard(RequestDelegate answer) => async http =>
    {
        var needsPermission = gate.Mode is SecurityMode.Users or SecurityMode.EtcdRoot;
        if (!needsPermission || await RefusalAsync(http).ConfigureAwait(false) is not { } refusal)
        {
            await answer(http).ConfigureAwait(false);
            return;
        }
        http.Response.StatusCode = refusal.Code switch
        {
            NodeErrorCode.PermissionDenied => StatusCodes.Status403Forbidden,
            NodeErrorCode.Unauthenticated or NodeErrorCode.TokenExpired => StatusCodes.Status401Unauthorized,
            _ => StatusCodes.Status503ServiceUnavailable,
        };
        if (http.HasTls()) http.Response.Headers.WWWAuthenticate = "Basic realm=\"kvstore\"";
        http.Response.ContentType = "text/plain; charset=utf-8";
        await http.Response.WriteAsync(refusal.Message + "\n").ConfigureAwait(false);
    };

    /// <summary>Returns the metrics that the caller of a request may see, once it has been admitted.</summary>
    public IReadOnlyList<MetricFamily> Read(MetricReader reader, HttpContext http) =>
        new VisibleMetrics(reader, gate).Read(HttpExchange.Of(http).Caller ?? Caller.Unidentified);

    private async Task<NodeError?> RefusalAsync(HttpContext http)
    {
        var request = HttpExchange.Of(http);
        var caller = await callers.IdentifyAsync(request, request.Token).ConfigureAwait(false);
        try
        {
            if (NameAndPassword(http.Request) is [var name, var password])
                caller = await signIns.CheckAsync(request, caller, name, password).ConfigureAwait(false);
        }
        catch (NodeException e)
        {
            return e.Error;
        }
        request.Caller = caller;
        var access =
            new AccessRequest("/metrics", Scope.Metrics) { OnMetaGroupLoss = MetaGroupLossPolicy.UseLastKnownUsers };
        return await gate.DecideAsync(caller, access, http.RequestAborted).ConfigureAwait(false);
    }

    private static string[] NameAndPassword(HttpRequest request)
    {
        var text = request.Headers.Authorization.ToString();
        return text.StartsWith(Basic, StringComparison.OrdinalIgnoreCase) && Base64.IsValid(text.AsSpan(Basic.Length))
            ? Encoding.UTF8.GetString(Convert.FromBase64String(text[Basic.Length..])).Split(':', 2) : [];
    }
}
