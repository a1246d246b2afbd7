extern alias sdk;
using System.Buffers.Text;
using System.Text;
using KvStore.Protocol.Queues;
using KvStore.Server.Http.Json;
using sdk::KvStore.Client;
using sdk::KvStore.Client.Internal.Recipes;
using sdk::KvStore.Client.Internal.Recipes.Jobs;

namespace KvStore.Server.Http.Endpoints;

/// <summary>Lists, retries and deletes the dead letters of a queue. A cursor is the last key that was read.</summary>
internal static class DeadLetterEndpoints
{
    private const int LimitDefault = 100, LimitMax = 1000;

    /// <summary>The keys that one request to change all dead letters visits. Each dead letter has two.</summary>
    private const int BatchKeys = 256;

    /// <summary>Changes one dead letter, and returns whether it existed.</summary>
    public delegate Task<bool> Change(QueueAdministration queue, string id, CancellationToken cancellationToken);

    public static Change Retry { get; } = (queue, id, cancellationToken) => queue.RequeueAsync(id, cancellationToken);

    public static Change Delete { get; } = (queue, id, cancellationToken) => queue.DeleteAsync(id, cancellationToken);

    public static async Task ListAsync(HttpCall call)
    {
        var (keys, limit) = (QueueEndpoints.KeysOf(call.Target.Name),
            (int)(call.Target.Number("limit", LimitMax, min: 1) ?? LimitDefault));
        var (page, bytes, hasMore) = (new List<DeadLetter>(), 0, false);
        await foreach (var letter in Open(call.CreateClient(), keys)
            .ListDeadLettersAsync(RestOf(keys, call.Target.Text("cursor")), limit + 1, call.Ended).ConfigureAwait(false))
        {
            hasMore = page.Count == limit || bytes >= KeyListPage.BytesMax;
            if (hasMore) break;
            page.Add(letter);
            bytes += letter.Payload.Length + letter.Reason.Length;
        }
        await call.SendJsonAsync(json =>
        {
            json.WriteObjects("items", page, letter =>
            {
                json.WriteString("id", letter.Id);
                json.WriteBytes("payload", letter.Payload.Span);
                json.WriteNumber("attempts", letter.Attempts);
                json.WriteString("reason", letter.Reason);
            });
            if (hasMore)
                json.WriteString("cursor",
                    Base64Url.EncodeToString(Encoding.UTF8.GetBytes(keys.DeadReason(page[^1].Id, page[^1].Attempts))));
        }).ConfigureAwait(false);
    }

    public static async Task ChangeOneAsync(HttpCall call, Change change)
    {
        var (keys, id) =
            (QueueEndpoints.KeysOf(call.Target.Name), RecipeNames.Part(call.Target.Text("{id}")!, "job id"));
        var client = call.CreateClient(await call.BeginWriteAsync().ConfigureAwait(false));
        var existed = await change(Open(client, keys), id, call.Ended).ConfigureAwait(false);
        await call.SendJsonAsync(json => json.WriteNumber("count", existed ? 1 : 0)).ConfigureAwait(false);
    }

    public static async Task ChangeBatchAsync(HttpCall call, Change change)
    {
        var keys = QueueEndpoints.KeysOf(call.Target.Name);
        var rest = RestOf(keys, await call.ReadJsonAsync(json => json.Text("cursor")).ConfigureAwait(false));
        var queue = Open(call.CreateClient(), keys);
        var (count, last) = await queue.ChangeBatchAsync(TrackAsync, rest, BatchKeys, call.Ended).ConfigureAwait(false);
        await call.SendJsonAsync(json =>
        {
            json.WriteNumber("count", count);
            if (last is not null) json.WriteString("cursor", Base64Url.EncodeToString(last.Key.Span));
        }).ConfigureAwait(false);

        async Task<bool> TrackAsync(string id, CancellationToken cancellationToken)
        {
            try
            {
                if (!await change(queue, id, cancellationToken).ConfigureAwait(false)) return false;
                call.HasEffect = true;
                return true;
            }
            catch (KvException e) when (e.OutcomeUnknown)
            {
                // The batch reports only its first error.
                call.HasEffect = true;
                throw;
            }
        }
    }

    private static QueueAdministration Open(KvClient client, QueueKeys keys) => new(new ClientQueueStore(client), keys);

    private static QueueInterval RestOf(QueueKeys keys, string? cursor)
    {
        var all = QueueInterval.Under(keys.Failed);
        if (cursor is null) return all;
        var key = Base64Url.IsValid(cursor) ? Base64Url.DecodeFromChars(cursor) : [];
        return key.AsSpan().StartsWith(all.Start.Span) ? all.After(key)
            : throw ProblemException.Invalid("cursor: expected the cursor of an earlier response for this queue");
    }
}
