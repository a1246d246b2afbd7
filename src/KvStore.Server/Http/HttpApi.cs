using KvStore.Node;
using KvStore.Node.Workers;
using KvStore.Server.Configuration;
using KvStore.Server.EtcdGateway;
using KvStore.Server.Http.Endpoints;
using KvStore.Server.Methods;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace KvStore.Server.Http;

/// <summary>
/// The entry point of the HTTP API (docs/internals/decisions/http-api.md). It refuses web pages, sends the request
/// through the pipeline to its route, and reports its errors.
/// </summary>
internal sealed class HttpApi(KvStoreServerOptions options, RequestPipeline pipeline, HttpBackend backend)
{
    /// <summary>A header that no web page can send, because browsers reserve the prefix "Sec-".</summary>
    private const string ClientHeader = "Sec-KvStore-Client";

    private readonly TrustedHosts _hosts = new(options);
    private readonly Dictionary<HttpRoute, (ApiMethod Method, Func<HttpCall, RequestContext, Task> Serve)> _routes =
        HttpRoutes.Served.ToDictionary<HttpRoute, HttpRoute, (ApiMethod, Func<HttpCall, RequestContext, Task>)>(
            route => route, route => (route.Describe(), pipeline.ForRoute<HttpCall>(route.Describe(), call =>
            {
                call.Target.ParseQuery(route.Query);
                return route.Handler(call);
            })), ReferenceEqualityComparer.Instance);

    /// <summary>Returns the size limit of a request body, which allows for the base64 form of any write.</summary>
    public static int BodyBytesMax(KvStoreServerOptions options) => Math.Max(6 << 20, 2 * options.ValueBytesMax);

    /// <summary>
    /// The middleware. It matches the request target as it was sent, because the web server's normalized path has lost
    /// the segments "." and "..", which can be part of a key.
    /// </summary>
    public RequestDelegate Intercept(RequestDelegate next) => http =>
        RequestTarget.Find(http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget) is { } target
            ? ServeAloneAsync(http, target) : next(http);

    /// <summary>Runs a request, and writes its result or its error to the response.</summary>
    /// <param name="batchKeyspace">The keyspace of the batch whose item the request is, or null.</param>
    public async Task ServeAsync(RouteExchange exchange, RequestTarget target, string? batchKeyspace)
    {
        var (operation, mayWrite) = ("HTTP API", false);
        try
        {
            if (exchange is HttpExchange alone) Admit(alone.Http.Request);
            var route = batchKeyspace is null
                ? HttpRoutes.Find(exchange, target) : BatchEndpoints.FindItemRoute(exchange, target, batchKeyspace);
            var (method, serve) = _routes[route];
            (operation, mayWrite) = (method.FullName, method.MayWrite);
            var bodyBytesMax = route.IsPublic ? RequestLimits.OpenRequestBytesMax : BodyBytesMax(options);
            var context = new RequestContext(exchange, method);
            using var call = new HttpCall(exchange, context, target, backend, bodyBytesMax) { Api = this };
            try
            {
                await serve(call, context).ConfigureAwait(false);
            }
            catch (Exception e) when (Errors.IsCancellation(e) && call.CancelledBy is { } refusal)
            {
                throw new NodeException(refusal with { OutcomeUnknown = mayWrite });
            }
            catch (Exception e) when (call.HasEffect && Problem.Of(e, mayWrite, backend) is { } problem)
            {
                throw new ProblemException(problem with { Error = problem.Error with { OutcomeUnknown = true } });
            }

            if (exchange.Refusal is NodeException refused)
            {
                exchange.Failures?.Returned.Add(refused.Error);
                Fail(exchange, refused, operation, mayWrite);
            }
        }
        catch (Exception e)
        {
            Fail(exchange, e, operation, mayWrite);
        }
    }

    private Task ServeAloneAsync(HttpContext http, RequestTarget target)
    {
        BrowserGuard.ForbidEmbedding(http.Response);
        http.Response.Headers.ContentSecurityPolicy = "default-src 'none'; sandbox";
        http.Response.Headers.CacheControl = "no-store";
        if (http.Features.Get<IHttpMinResponseDataRateFeature>() is { } rate)
            rate.MinDataRate = JsonGateway.SlowestReader;
        return ServeAsync(HttpExchange.Of(http), target, batchKeyspace: null);
    }

    private void Fail(RouteExchange exchange, Exception failure, string operation, bool mayWrite)
    {
        try
        {
            // A client that has disconnected or aborted its request is not an error of the node.
            var hasLeft = RequestFailures.IsIoError(failure) || failure is OperationCanceledException
                || (failure is InvalidOperationException && exchange.Aborted.IsCancellationRequested);
            Send(Problem.Of(failure, mayWrite, backend)
                ?? (hasLeft ? null : new Problem(NodeError.Unexpected(failure, mayWrite))));
        }
        catch (Exception unformatted)
        {
            Send(new Problem(NodeError.Unexpected(unformatted, mayWrite)));
        }

        void Send(Problem? problem)
        {
            if (problem is not null) exchange.Failures?.Report(operation, problem.Error);
            if (problem is null || exchange.Aborted.IsCancellationRequested) exchange.Abort();
            else problem.Send(exchange);
        }
    }

    private void Admit(HttpRequest request)
    {
        if (!options.HttpApiEnabled)
            throw new ProblemException(new Problem(NodeErrorCode.NotFound,
                "the HTTP API is switched off on this node; enable the setting HttpApiEnabled"));
        if (BrowserGuard.IsFromWebPage(request))
            throw new ProblemException(new Problem(NodeErrorCode.PermissionDenied,
                "the HTTP API does not accept requests from web pages; remove the Origin and Sec-Fetch-Site headers"));
        // A page that uses DNS rebinding sends neither of those headers with a GET request.
        if (!_hosts.Allows(request) && !request.Headers.ContainsKey(ClientHeader))
            throw new ProblemException(new Problem(NodeErrorCode.PermissionDenied,
                $"without TLS, the HTTP API does not answer to the name '{request.Host.Host}'; add the name to the "
                + $"setting ConsoleHosts, or send the header {ClientHeader}: 1"));
    }
}
