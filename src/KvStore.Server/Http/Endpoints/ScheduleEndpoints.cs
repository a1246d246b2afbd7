extern alias sdk;
using System.Buffers.Text;
using System.Text;
using System.Text.Unicode;
using KvStore.Server.Http.Json;
using sdk::KvStore.Client.Internal.Recipes;
using sdk::KvStore.Client.Recipes;

namespace KvStore.Server.Http.Endpoints;

/// <summary>Defines, lists and changes the jobs of the SDK's scheduler. A cursor is the name of the next job.</summary>
internal static class ScheduleEndpoints
{
    private const int LimitDefault = 100, LimitMax = 1000;

    public static async Task ScheduleAsync(HttpCall call)
    {
        var (schedule, payload) =
            await call.ReadJsonAsync(json => (ReadSchedule(json), json.Bytes("payload"))).ConfigureAwait(false);
        var scheduler = await OpenForWriteAsync(call).ConfigureAwait(false);
        var job = call.Target.Text("{id}")!;
        var next = await scheduler.DefineJobAsync(job, schedule, payload?.Memory ?? default, "dayMatch", call.Ended)
            .ConfigureAwait(false);
        await call.SendJsonAsync(json =>
        {
            json.WriteNumber("nextRunMs", next.ToUnixTimeMilliseconds());
            if (schedule.FindWarning(job, "dayMatch", Ambient.Time.GetUtcNow()) is { } warning)
                json.WriteString("warning", warning);
        }).ConfigureAwait(false);
    }

    public static Task DeleteAsync(HttpCall call) => ChangeAsync(call, scheduler => scheduler.DeleteAsync);

    public static Task PauseAsync(HttpCall call) => ChangeAsync(call, scheduler => scheduler.PauseAsync);

    public static Task ResumeAsync(HttpCall call) => ChangeAsync(call, scheduler => scheduler.ResumeAsync);

    public static Task RunNowAsync(HttpCall call) => ChangeAsync(call, scheduler => scheduler.RunNowAsync);

    public static async Task ListAsync(HttpCall call)
    {
        var limit = (int)(call.Target.Number("limit", LimitMax, min: 1) ?? LimitDefault);
        var (page, bytes, next) = (new List<KvScheduledJob>(), 0, (string?)null);
        await foreach (var job in new KvScheduler(call.CreateClient(), call.Target.Name)
            .ListFromAsync(NameIn(call.Target.Text("cursor") ?? ""), limit + 1, call.Ended).ConfigureAwait(false))
        {
            if (page.Count == limit || bytes >= KeyListPage.BytesMax)
            {
                next = job.Name;
                break;
            }
            page.Add(job);
            bytes += job.Payload.Length + (job.LastError?.Length ?? 0) + (job.ScheduleError?.Length ?? 0);
        }
        await call.SendJsonAsync(json =>
        {
            json.WriteObjects("items", page, job =>
            {
                json.WriteString("id", job.Name);
                json.WriteBytes("payload", job.Payload.Span);
                if (job.Cron is { } cron) json.WriteString("cron", cron);
                if (job.TimeZone is { } zone) json.WriteString("timeZone", zone);
                if (job.DayMatch is { } days) json.WriteString("dayMatch", days == KvDayMatch.Both ? "both" : "either");
                if (job.ScheduleError is { } problem) json.WriteString("scheduleError", problem);
                json.WriteBoolean("paused", job.IsPaused);
                json.WriteNumber("nextRunMs", job.NextRun.ToUnixTimeMilliseconds());
                json.WriteNumber("attempts", job.Attempts);
                if (job.LastRun is { } last) json.WriteNumber("lastRunMs", last.ToUnixTimeMilliseconds());
                if (job.LastError is { } error) json.WriteString("lastError", error);
            });
            json.WriteString("tzdbVersion", TimeZoneRules.Version);
            if (next is not null) json.WriteString("cursor", Base64Url.EncodeToString(Encoding.UTF8.GetBytes(next)));
        }).ConfigureAwait(false);
    }

    private static async Task ChangeAsync(HttpCall call,
        Func<KvScheduler, Func<string, CancellationToken, Task<bool>>> change)
    {
        var scheduler = await OpenForWriteAsync(call).ConfigureAwait(false);
        var existed = await change(scheduler)(call.Target.Text("{id}")!, call.Ended).ConfigureAwait(false);
        await call.SendJsonAsync(json => json.WriteNumber("count", existed ? 1 : 0)).ConfigureAwait(false);
    }

    private static async Task<KvScheduler> OpenForWriteAsync(HttpCall call) =>
        new(call.CreateClient(await call.BeginWriteAsync().ConfigureAwait(false)), call.Target.Name);

    public static string NameIn(string cursor) =>
        Base64Url.IsValid(cursor) && Base64Url.DecodeFromChars(cursor) is var name && Utf8.IsValid(name)
            ? Encoding.UTF8.GetString(name)
            : throw ProblemException.Invalid("cursor: expected the cursor of an earlier response");

    private static KvSchedule ReadSchedule(JsonInput json)
    {
        const ulong max = QueueEndpoints.MillisecondsMax;
        KvDayMatch? days = json.Choice("dayMatch") switch
        {
            null => null,
            "both" => KvDayMatch.Both,
            "either" => KvDayMatch.Either,
            _ => throw json.Invalid("dayMatch: expected both or either"),
        };
        var schedule = (json.Text("cron"), json.Text("timeZone"), days, json.Number("atMs", max)) switch
        {
            ({ } cron, var zone, _, null) => KvSchedule.Cron(cron) with { TimeZone = zone, DayMatch = days },
            (null, null, null, { } at) => KvSchedule.Once(DateTimeOffset.FromUnixTimeMilliseconds((long)at)),
            _ => throw json.Invalid(
                "expected either \"cron\" with an optional \"timeZone\" and \"dayMatch\", or \"atMs\""),
        };
        return schedule with
        {
            MissedRuns = json.Choice("missedRuns") switch
            {
                null or "latest" => KvMissedRuns.RunLatest,
                "all" => KvMissedRuns.RunAll,
                "skip" => KvMissedRuns.Skip,
                _ => throw json.Invalid("missedRuns: expected latest, all or skip"),
            },
            MissedAfter = json.Milliseconds("missedAfterMs", max, min: 1) ?? schedule.MissedAfter,
            MaxAttempts = (int?)json.Number("maxAttempts", int.MaxValue, min: 1) ?? schedule.MaxAttempts,
            RetryDelay = json.Milliseconds("retryDelayMs", max) ?? schedule.RetryDelay,
        };
    }
}
