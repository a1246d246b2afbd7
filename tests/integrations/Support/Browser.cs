using Microsoft.AspNetCore.Builder;

namespace KvStore.Integrations.Tests.Support;

/// <summary>An HTTP client that sends its cookies to every instance, as it would behind a load balancer.</summary>
internal sealed class Browser() : HttpClient(new SocketsHttpHandler { AllowAutoRedirect = false, UseProxy = false })
{
    public Task<HttpResponseMessage> VisitAsync(WebApplication app, string path) => GetAsync(app.Urls.Single() + path);

    public Task<string> ReadAsync(WebApplication app, string path) => GetStringAsync(app.Urls.Single() + path);
}
