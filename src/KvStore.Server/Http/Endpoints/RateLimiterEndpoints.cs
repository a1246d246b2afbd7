extern alias sdk;
using KvStore.Server.Http.Json;
using sdk::KvStore.Client.Recipes;

namespace KvStore.Server.Http.Endpoints;

/// <summary>Serves the SDK's rate limiter.</summary>
internal static class RateLimiterEndpoints
{
    private const ulong WindowMillisecondsMax = 9_000_000_000_000;

    public static async Task AcquireAsync(HttpCall call)
    {
        var (limit, window, permits) = await call.ReadJsonAsync(json => (
            (int)(json.Number("limit", int.MaxValue, min: 1) ?? throw json.Missing("limit")),
            json.Milliseconds("windowMs", WindowMillisecondsMax, min: 1000) ?? throw json.Missing("windowMs"),
            (int)(json.Number("permits", int.MaxValue, min: 1) ?? 1))).ConfigureAwait(false);
        var client = call.CreateClient(await call.BeginWriteAsync().ConfigureAwait(false));
        var decision = await new KvRateLimiter(client, call.Target.Name, limit, window)
            .TryAcquireAsync(permits, call.Ended).ConfigureAwait(false);
        await call.SendJsonAsync(json =>
        {
            json.WriteBoolean("granted", decision.Granted);
            json.WriteNumber("remaining", decision.Left);
            if (!decision.Granted) json.WriteMilliseconds("retryAfterMs", decision.RetryAfter);
        }).ConfigureAwait(false);
    }
}
