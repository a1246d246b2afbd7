using KvStore.Node;
using KvStore.Server.Http.Batching;
using KvStore.Server.Memory;
using KvStore.Server.Overload;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Http.Endpoints;

/// <summary>Serves several independent requests to one keyspace in one exchange.</summary>
internal static class BatchEndpoints
{
    public static async Task ServeAsync(HttpCall call)
    {
        RequireMediaType(call.Http.Request);
        RequireNoIdempotencyKey(call.Http.Request);
        RequireMemory(call, call.Http.Request.ContentLength ?? BatchFormat.BytesMax);

        var batch = new RunningBatch(call.Api!, HttpExchange.Of(call.Http), call.Target.Keyspace);
        try
        {
            if (await TryStartAsync(call, batch).ConfigureAwait(false) is { } refusal)
                call.Exchange.Refusal = new NodeException(refusal);
            else
                await batch.SendResponsesAsync().ConfigureAwait(false);
        }
        finally
        {
            await batch.AbandonRemainingItemsAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Returns the route of an item, like <see cref="HttpRoutes.Find"/>.</summary>
    /// <exception cref="ProblemException">A batch for this keyspace cannot contain the request.</exception>
    public static HttpRoute FindItemRoute(RouteExchange item, RequestTarget target, string keyspace)
    {
        var route = HttpRoutes.Find(item, target);
        if (!route.IsBatchable)
            throw ProblemException.Invalid(
                $"a batch can contain only requests for single keys and transactions; send {route.Name} alone");
        return target.Keyspace == keyspace ? route : throw ProblemException.Invalid(
            "the item names another keyspace than its batch; send one batch per keyspace");
    }

    /// <summary>Starts all items once the batch is admitted, or starts none and returns the refusal.</summary>
    private static async ValueTask<NodeError?> TryStartAsync(HttpCall call, RunningBatch batch)
    {
        var body = await RequestBody.ReadAsync(call.Http, BatchFormat.BytesMax).ConfigureAwait(false);
        call.Memory.Request.Keep(body.Length);
        var items = BatchFormat.Split(body);

        var (permit, refusal) = await call.AdmitAsync(CallCost.Of(items.Count, body.Length)).ConfigureAwait(false);
        if (permit is null) return refusal;

        // Many batches can pass the first check of the memory before their bodies arrive, or while they wait.
        if (call.Memory.Budget is { IsOverdrawn: true } budget)
        {
            permit.Release(WorkOutcome.Unmeasured);
            return NoRoom(budget);
        }

        batch.Start(items, permit);
        return null;
    }

    /// <summary>Ignoring the key would let a repeated batch apply its writes twice.</summary>
    private static void RequireNoIdempotencyKey(HttpRequest request)
    {
        if (request.Headers.ContainsKey(IdempotencyKey.KeyHeader))
            throw ProblemException.Invalid($"{IdempotencyKey.KeyHeader}: a batch has none; give each write its own");
    }

    private static void RequireMediaType(HttpRequest request)
    {
        var mediaType = request.ContentType?.Split(';')[0].Trim();
        if (!BatchFormat.MediaType.Equals(mediaType, StringComparison.OrdinalIgnoreCase))
            throw ProblemException.Invalid(
                $"Content-Type: expected {BatchFormat.MediaType}", StatusCodes.Status415UnsupportedMediaType);
    }

    /// <summary>
    /// Refuses a batch instead of letting it wait for memory, because its small items would not wait if they were sent
    /// alone. Their responses are counted only once they exist, so this refusal is also what bounds them.
    /// </summary>
    private static void RequireMemory(HttpCall call, long requestBytes)
    {
        if (call.Memory.Budget is not { } budget) return;
        var bytes = requestBytes <= BatchFormat.BytesMax ? requestBytes : 0; // A larger batch is refused for its size.
        if (budget.IsOverdrawn || !call.Memory.Request.TryHold(bytes)) throw new NodeException(NoRoom(budget));
    }

    private static NodeError NoRoom(MemoryBudget budget) =>
        budget.Pressure.Error("it has no room for a batch; send the requests singly") with
        {
            RetryAfter = TimeSpan.FromMilliseconds(100),
        };
}
