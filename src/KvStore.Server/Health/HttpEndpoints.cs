using System.Globalization;
using System.Text;
using KvStore.Node;
using KvStore.Server.Connections;
using KvStore.Server.Http;
using KvStore.Server.Metrics;
using KvStore.Server.WebConsole;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Health;

/// <summary>
/// The endpoints of the HTTP port: /healthz (liveness), /readyz (readiness), /metrics and the web console.
/// </summary>
internal static class HttpEndpoints
{
    public static RequestDelegate Create(KvNode node, NodeMetrics metrics, WrongPortResponse advice,
        MetricsAccess access, TrafficProbe traffic, ConsoleEndpoints? console)
    {
        var scrape = access.Guard(http => PrometheusText.WriteAsync(http.Response, access.Read(metrics.Reader, http)));
        return context => context.Request.Path.Value?.TrimEnd('/').ToLowerInvariant() switch
        {
            "/healthz" => Answer(context, node.Failure?.Message),
            // Earlier releases ignore the parameter, so a load balancer can use it throughout an upgrade.
            "/readyz" when context.Request.Query["for"] == TrafficProbe.Name => Answer(context, traffic.Problem()),
            "/readyz" => Answer(context, node.Failure?.Message ?? node.NotReadyReason),
            "/metrics" => scrape(context),
            _ when console is not null && ConsoleEndpoints.Serves(context.Request.Path.Value ?? "") =>
                console.ServeAsync(WithAdvice(context, advice)),
            _ => NotFound(WithAdvice(context, advice), advice),
        };
    }

    /// <summary>The SDK reads these headers to explain that it was given the wrong port.</summary>
    private static HttpContext WithAdvice(HttpContext context, WrongPortResponse advice)
    {
        context.Response.Headers[WrongPortResponse.PurposeHeader] = advice.Purpose;
        context.Response.Headers[WrongPortResponse.ClientPortHeader] =
            advice.ClientPort.ToString(CultureInfo.InvariantCulture);
        return context;
    }

    private static Task NotFound(HttpContext context, WrongPortResponse advice)
    {
        context.Response.StatusCode = StatusCodes.Status404NotFound;
        context.Response.ContentType = "text/plain; charset=utf-8";
        return context.Response.WriteAsync(advice.Text);
    }

    private static Task Answer(HttpContext context, string? problem)
    {
        context.Response.StatusCode = problem is null
            ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
        context.Response.ContentType = "text/plain; charset=utf-8";
        return context.Response.Body.WriteAsync(Encoding.UTF8.GetBytes((problem ?? "ok") + "\n")).AsTask();
    }
}
