using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads;

/// <summary>Executes single-key operations and records them in the checker's format.</summary>
internal static class RegisterOperations
{
    private static readonly KvReadOptions Quorum = new() { Consistency = KvConsistency.Quorum };
    private static readonly KvReadOptions Follower = new() { Consistency = KvConsistency.Follower };
    private static readonly KvReadOptions Stale = new() { Consistency = KvConsistency.Stale };

    /// <summary>
    /// Reads a key with a random linearizable consistency level, usually the default. Read-only clients always use the
    /// default, because their purpose is to catch stale reads from a leader that has lost its quorum. With the other
    /// levels, such a leader would block instead of responding.
    /// </summary>
    public static Task<bool> GetAsync(RecordingClient actor, string key)
    {
        var options = actor.Random.Next(10) switch
        {
            _ when actor.ReadsStale => Stale,
            _ when actor.Role == RecordingClientRole.Reader => null,
            0 => Quorum,
            <= 2 => Follower,
            _ => null,
        };
        return actor.ReadAsync(key, "get",
            async client => Text(await client.GetAsync(key, options)));
    }

    public static Task<bool> PutAsync(RecordingClient actor, string key, string value) =>
        actor.WriteAsync(key, "put", value, async client =>
    {
        await client.PutAsync(key, value);
        return null;
    });

    public static Task<bool> DeleteAsync(RecordingClient actor, string key) =>
        actor.WriteAsync(key, "delete", null,
            async client => (await client.DeleteAsync(key)).Existed);

    /// <param name="actor">The client that executes the swap.</param>
    /// <param name="key">The key.</param>
    /// <param name="expected">The expected value, or null if the key must not exist.</param>
    /// <param name="value">The new value.</param>
    /// <param name="learn">Receives the full response, of which the history records only a part.</param>
    public static Task<bool> SwapAsync(RecordingClient actor, string key, string? expected, string value,
        Action<CompareAndSwapResult> learn) =>
            actor.WriteAsync(key, "cas", new JsonArray(expected, value), async client =>
    {
        var answer =
            await client.CompareAndSwapAsync(key,
                expected is null ? KvExpectation.Absent : KvExpectation.Value(expected), value);
        learn(answer);
        return answer.Swapped;
    });

    private static JsonNode? Text(KvEntry? entry) => entry is { } found ? JsonValue.Create(found.ValueText) : null;
}
