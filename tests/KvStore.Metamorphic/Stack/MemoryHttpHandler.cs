using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Metamorphic.Stack;

/// <summary>Replaces the web server and the connection between an HTTP client and a node's middleware.</summary>
internal sealed class MemoryHttpHandler(RequestDelegate serve) : HttpMessageHandler
{
    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request,
        CancellationToken cancellationToken)
    {
        var (http, response, output) = (new DefaultHttpContext(), new Response(), new MemoryStream());
        var body = request.Content is { } content ? await content.ReadAsByteArrayAsync(cancellationToken) : [];
        http.Features.Set<IHttpResponseFeature>(response);
        var lifetime = new Lifetime { RequestAborted = cancellationToken };
        http.Features.Set<IHttpRequestLifetimeFeature>(lifetime);
        http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget = request.RequestUri!.PathAndQuery;
        (http.Request.Method, http.Request.Host) = (request.Method.Method, new(request.RequestUri.Authority));
        (http.Request.Body, http.Request.ContentLength) = (new MemoryStream(body), body.Length);
        http.Response.Body = output;
        foreach (var (name, values) in request.Headers) http.Request.Headers[name] = values.ToArray();
        http.Request.ContentType = request.Content?.Headers.ContentType?.ToString();
        await serve(http);
        await http.Response.BodyWriter.FlushAsync(cancellationToken);
        foreach (var completed in response.Completions) await completed();
        if (lifetime.IsAborted) throw new HttpRequestException(HttpRequestError.ResponseEnded);
        return new((HttpStatusCode)response.StatusCode) { Content = new ByteArrayContent(output.ToArray()) };
    }

    private sealed class Lifetime : IHttpRequestLifetimeFeature
    {
        public CancellationToken RequestAborted { get; set; }

        public bool IsAborted { get; private set; }

        public void Abort() => IsAborted = true;
    }

    private sealed class Response : HttpResponseFeature
    {
        public List<Func<Task>> Completions { get; } = [];

        public override void OnCompleted(Func<object, Task> callback, object state) =>
            Completions.Add(() => callback(state));
    }
}
