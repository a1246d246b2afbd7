using Grpc.Core;
using KvStore.Server.Http;
using KvStore.Server.Metrics;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using BadHttpRequestException = Microsoft.AspNetCore.Http.BadHttpRequestException;

namespace KvStore.Server.EtcdGateway;

/// <summary>Serves the etcd API as JSON over HTTP, by calling the same handlers as gRPC does.</summary>
internal sealed class JsonGateway(GatewayMethods methods, EtcdProbes probes, EtcdMetrics metrics)
{
    /// <summary>
    /// The minimum rate at which a client must read a response. Closing a slower HTTP/1.1 connection affects no other
    /// call, because it carries one request at a time.
    /// </summary>
    public static readonly MinDataRate SlowestReader = new(bytesPerSecond: 240, TimeSpan.FromSeconds(30));

    public void MapTo(IEndpointRouteBuilder routes, MetricReader reader, MetricsAccess access)
    {
        routes.Map("/v3/{**path}", Guarded(CallAsync));
        routes.Map("/v3beta/{**path}", Guarded(CallAsync));
        routes.Map("/version", Guarded(EtcdProbes.VersionAsync));
        routes.Map("/health", Guarded(probes.HealthAsync));
        routes.Map("/livez/{check?}", Guarded(probes.LiveAsync));
        routes.Map("/readyz/{check?}", Guarded(probes.ReadyAsync));
        routes.Map("/metrics", Guarded(access.Guard(
            http => metrics.ServeAsync(HttpExchange.Of(http), reader))));
    }

    private static RequestDelegate Guarded(RequestDelegate handler) => async http =>
    {
        BrowserGuard.ForbidEmbedding(http.Response);
        http.Response.ContentType = "application/json";
        if (http.Features.Get<IHttpMinResponseDataRateFeature>() is { } rate) rate.MinDataRate = SlowestReader;
        try
        {
            await (BrowserGuard.IsFromWebPage(http.Request)
                ? JsonResponses.WriteErrorAsync(http, new Status(StatusCode.PermissionDenied, BrowserGuard.Refusal))
                : handler(http)).ConfigureAwait(false);
        }
        catch (BadHttpRequestException e) when (!http.Response.HasStarted)
        {
            http.Response.StatusCode = e.StatusCode;
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            // The client has disconnected or aborted its request, which is not an error of the node.
            http.Abort();
        }
    };

    private Task CallAsync(HttpContext http)
    {
        if (http.GetRouteValue("path") is not string path || methods.Find(path) is not { } serve)
            return JsonResponses.WriteErrorAsync(http, new Status(StatusCode.NotFound, "Not Found"));
        if (HttpMethods.IsPost(http.Request.Method)) return serve(http);
        http.Response.Headers.Allow = HttpMethods.Post;
        return JsonResponses.WriteErrorAsync(http, new Status(StatusCode.Unimplemented, "Method Not Allowed"),
            StatusCodes.Status405MethodNotAllowed);
    }
}
