using System.Globalization;
using System.Text;
using KvStore.Node;
using KvStore.Server.Access;
using KvStore.Server.Hosting;
using KvStore.Server.Metrics;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

namespace KvStore.Server.Health;

/// <summary>The HTTP/1.1 side: /healthz (the process works), /readyz (it serves), /metrics.</summary>
internal static class HttpEndpoints
{
    public static void Map(IEndpointRouteBuilder endpoints, KvNode node, NodeMetrics metrics, int port,
        OtherPort advice, MetricsAccess access)
    {
        Map("/healthz", context => Answer(context, node.Failure is { } failure ? failure.Message : null));
        Map("/readyz", context => Answer(context, node.Failure?.Message ?? node.NotReadyReason));
        Map("/metrics", access.Guard(context =>
        {
            context.Response.ContentType = "text/plain; version=0.0.4; charset=utf-8";
            var text = PrometheusText.Of(metrics.Reader.Read());
            return context.Response.Body.WriteAsync(Encoding.UTF8.GetBytes(text)).AsTask();
        }));

        Map("/", context =>
        {
            context.Response.StatusCode = StatusCodes.Status404NotFound;
            context.Response.ContentType = "text/plain; charset=utf-8";
            context.Response.Headers[OtherPort.PurposeHeader] = advice.Purpose;
            context.Response.Headers[OtherPort.ClientPortHeader] =
                advice.ClientPort.ToString(CultureInfo.InvariantCulture);
            return context.Response.WriteAsync(advice.Text);
        });

        // By the port that the request came in at, not by its Host header: behind a mapped port or a proxy that names
        // another one.
        void Map(string path, RequestDelegate answer) => endpoints.Map(path, context =>
        {
            if (context.Connection.LocalPort == port) return answer(context);
            context.Response.StatusCode = StatusCodes.Status404NotFound;
            return Task.CompletedTask;
        });
    }

    private static Task Answer(HttpContext context, string? problem)
    {
        context.Response.StatusCode = problem is null
            ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
        context.Response.ContentType = "text/plain; charset=utf-8";
        return context.Response.Body.WriteAsync(Encoding.UTF8.GetBytes((problem ?? "ok") + "\n")).AsTask();
    }
}
