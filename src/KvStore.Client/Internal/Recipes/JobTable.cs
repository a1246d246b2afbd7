using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using KvStore.Client.Recipes;
using KvStore.Client.Transactions;

namespace KvStore.Client.Internal.Recipes;

/// <summary>
/// The keys of one scheduler under <c>scheduler/NAME/</c>: <c>jobs/JOB</c> is the job, <c>due/MILLISECONDS/JOB</c> is
/// an index by the time of the next attempt, and <c>failed/JOB</c> is the job's last failed occurrence.
/// </summary>
internal sealed partial class JobTable(string name)
{
    private const int TimeDigits = 20;

    public string IndexPrefix { get; } = $"scheduler/{name}/due/";

    public string FailurePrefix { get; } = $"scheduler/{name}/failed/";

    /// <summary>The job's key, which is also the name of its lock.</summary>
    public string KeyOf(string job) => $"scheduler/{name}/jobs/{job}";

    /// <summary>Reads an index entry. Its time is rounded up, so the job is due once that time has come.</summary>
    public (DateTimeOffset Time, string Job) ParseIndex(KvEntry entry)
    {
        var rest = entry.KeyText.AsSpan(IndexPrefix.Length);
        var milliseconds = long.Parse(rest[..TimeDigits], CultureInfo.InvariantCulture);
        return (DateTimeOffset.FromUnixTimeMilliseconds(milliseconds), rest[(TimeDigits + 1)..].ToString());
    }

    public async Task<ScheduledJob?> ReadAsync(IKvTransactionContext transaction, string job,
        CancellationToken cancellationToken) =>
        await transaction.GetAsync(KeyOf(job), cancellationToken).ConfigureAwait(false) is { } entry
            ? Parse(entry, Json.Default.ScheduledJob) : null;

    /// <summary>Replaces, creates or deletes a job, together with its index entry.</summary>
    public void Write(IKvTransactionContext transaction, string job, ScheduledJob? before, ScheduledJob? after)
    {
        if (before is not null) transaction.Delete(IndexKey(job, before));
        if (after is null)
        {
            transaction.Delete(KeyOf(job));
            return;
        }
        transaction.Put(KeyOf(job), JsonSerializer.SerializeToUtf8Bytes(after, Json.Default.ScheduledJob));
        transaction.Put(IndexKey(job, after), "");
    }

    /// <summary>Records the current occurrence as failed, and returns the job without it.</summary>
    public ScheduledJob? GiveUp(IKvTransactionContext transaction, string job, ScheduledJob state, string reason)
    {
        var failure = new KvJobFailure(job, state.Due, state.Attempts, reason, state.Payload);
        transaction.Put(FailurePrefix + job, JsonSerializer.SerializeToUtf8Bytes(failure, Json.Default.KvJobFailure));
        return state.Finish();
    }

    public static KvJobFailure ParseFailure(KvEntry entry) => Parse(entry, Json.Default.KvJobFailure);

    private string IndexKey(string job, ScheduledJob state)
    {
        var ticks = Math.Max(0, (state.NotBefore - DateTimeOffset.UnixEpoch).Ticks);
        var milliseconds = Math.Min((ticks + TimeSpan.TicksPerMillisecond - 1) / TimeSpan.TicksPerMillisecond,
            DateTimeOffset.MaxValue.ToUnixTimeMilliseconds());
        return $"{IndexPrefix}{RecipeNames.DecimalKey(milliseconds)}/{job}";
    }

    private static T Parse<T>(KvEntry entry, JsonTypeInfo<T> type)
    {
        try
        {
            return JsonSerializer.Deserialize(entry.Value.Span, type) ?? throw new JsonException("The value is null.");
        }
        catch (JsonException e)
        {
            throw new KvPreconditionFailedException(
                $"The key '{entry.KeyText}' was not written by a scheduler: {e.Message}", inner: e);
        }
    }

    [JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, UseStringEnumConverter = true,
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
    [JsonSerializable(typeof(ScheduledJob))]
    [JsonSerializable(typeof(KvJobFailure))]
    private sealed partial class Json : JsonSerializerContext;
}
