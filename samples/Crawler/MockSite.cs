using System.Collections.Concurrent;
using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;

namespace Samples;

/// <summary>A web site on a free loopback port.</summary>
public sealed class MockSite(WebApplication server) : IAsyncDisposable
{
    public Uri Address => new(server.Urls.Single());

    /// <summary>The path of each request so far.</summary>
    public ConcurrentQueue<string> Requests { get; } = new();

    /// <param name="pageAt">Returns the HTML of a path, or null if the site has no such page.</param>
    public static async Task<MockSite> StartAsync(Func<string, string?> pageAt)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        var server = builder.Build();
        var site = new MockSite(server);
        server.Run(async context =>
        {
            var path = context.Request.Path.ToString();
            site.Requests.Enqueue(path);
            if (pageAt(path) is { } html) await context.Response.WriteAsync(html);
            else context.Response.StatusCode = StatusCodes.Status404NotFound;
        });
        await server.StartAsync();
        return site;
    }

    public ValueTask DisposeAsync() => server.DisposeAsync();
}
