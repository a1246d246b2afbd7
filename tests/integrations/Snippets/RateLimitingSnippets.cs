using KvStore.RateLimiting;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace KvStore.Integrations.Tests.Snippets;

/// <summary>The C# blocks of docs/integrations/rate-limiting.md.</summary>
internal static class RateLimitingSnippets
{
    public static WebApplication RateLimiting(WebApplicationBuilder builder)
    {
        builder.Services.AddRateLimiter(limits => limits.AddKvStoreLimiter("api", 100, TimeSpan.FromHours(1)));
        var app = builder.Build();
        app.UseRateLimiter();
        app.MapGet("/", () => "Hello").RequireRateLimiting("api");
        return app;
    }

    public static void RateLimitPerUser(WebApplicationBuilder builder)
    {
        builder.Services.AddRateLimiter(limits =>
        {
            limits.RejectionStatusCode = StatusCodes.Status429TooManyRequests;
            var perUser = new KvFixedWindowOptions { PermitLimit = 3, Window = TimeSpan.FromHours(1) };
            limits.AddKvStoreLimiter("exports", perUser, context => context.User.Identity?.Name);
        });
    }
}
