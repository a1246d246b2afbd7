using System.Globalization;
using System.Text.Json;
using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Checks watch histories against the complete history of each feed (a watched key prefix), which is read at the end of
/// the run. In that history, revisions must increase, every acknowledged write must appear at its revision, and every
/// event must come from a client's write. A segment is the part of a watch between two interruptions. Each segment must
/// start where the previous one ended, and must contain exactly the events after its start revision up to its end
/// revision.
/// </summary>
internal static class WatchHistory
{
    public const string Put = "put";
    public const string Delete = "delete";
    public const string Watch = "watch";
    public const string Whole = "whole";

    /// <exception cref="UsageException">A line is malformed.</exception>
    public static HistoryCheckResult Judge(string file, CancellationToken cancellationToken) =>
        Judge(file, HistoryFile.Read(file), cancellationToken);

    /// <summary>Checks a subset of a file's entries.</summary>
    /// <exception cref="UsageException">A line is malformed.</exception>
    public static HistoryCheckResult Judge(string file, IEnumerable<Entry> history, CancellationToken cancellationToken)
    {
        var nothing = LinearizabilityChecker.Check(History.Of([]), cancellation: cancellationToken);
        var (feeds, events, stretches) = (0, 0, 0);
        foreach (var feed in history.GroupBy(e => e.Key, StringComparer.Ordinal))
        {
            cancellationToken.ThrowIfCancellationRequested();
            var entries = feed.ToList();
            var watches =
                entries.Where(e => e is { Op: Watch, Outcome: Outcome.Completed }).Select(e => WatchSegment.Of(file, e))
                    .Where(s => s.Through is not null).ToList();
            if (entries.LastOrDefault(e => e is { Op: Whole, Outcome: Outcome.Completed }) is not { } last)
                return new HistoryCheckResult(Verdict.Unknown,
                    $"{Verdict.Unknown}: feed {feed.Key}: its whole history was not read", nothing);
            var whole = WatchSegment.Of(file, last);
            var wrong = WrongOf(whole, entries) ?? WrongOf(watches, whole);
            if (wrong is not null)
                return new HistoryCheckResult(Verdict.NotLinearizable,
                    $"{Verdict.NotLinearizable}: feed {feed.Key}: {wrong}",
                    nothing);
            feeds++;
            stretches += watches.Count;
            events += watches.Sum(w => w.Events.Count);
        }

        return new HistoryCheckResult(Verdict.Linearizable,
            string.Create(CultureInfo.InvariantCulture,
                $"{Verdict.Linearizable}: {feeds} feeds, {stretches} watch segments with {events} events, all matching "
                + $"the whole history"), nothing);
    }

    private static string? WrongOf(WatchSegment whole, IReadOnlyList<Entry> entries)
    {
        for (var i = 1; i < whole.Events.Count; i++)
            if (whole.Events[i].Revision <= whole.Events[i - 1].Revision)
                return $"the whole history (line {whole.Line}) has revision {whole.Events[i].Revision} after "
                    + $"{whole.Events[i - 1].Revision}";
        var byRevision = whole.Events.ToDictionary(e => e.Revision);
        var called =
            entries.Where(e => e.Op == Put && e.Call <= whole.Return && e.Outcome != Outcome.Failed)
                .Select(e => (e.In![0]!.GetValue<string>(), e.In[1]!.GetValue<string>())).ToHashSet();
        foreach (var write in entries.Where(
            e => e.Outcome == Outcome.Completed && e.Out is not null && e.Op is Put or Delete
                && e.Return <= whole.Call))
        {
            var revision = write.Out!.GetValue<ulong>();
            var (key, value) = write.Op == Put
                ? (write.In![0]!.GetValue<string>(), write.In[1]!.GetValue<string>())
                : (write.In!.GetValue<string>(), null);
            if (!byRevision.TryGetValue(revision, out var told))
                return $"the write of line {write.Line} was acknowledged at revision {revision}, which the whole "
                    + $"history (line {whole.Line}) does not have";
            if (told.Key != key || told.Value != value)
                return $"the write of line {write.Line} was acknowledged at revision {revision}, where the whole "
                    + $"history (line {whole.Line}) has {told}";
        }
        foreach (var told in whole.Events)
            if (told.Value is not null && !called.Contains((told.Key, told.Value)))
                return $"the whole history (line {whole.Line}) has {told}, which nobody wrote";
        return null;
    }

    private static string? WrongOf(IReadOnlyList<WatchSegment> watches, WatchSegment whole)
    {
        foreach (var watch in watches.GroupBy(w => w.Watch))
        {
            WatchSegment? before = null;
            foreach (var stretch in watch.OrderBy(s => s.Call))
            {
                if (before is not null && stretch.From != before.Through)
                    return $"watch {watch.Key} was resumed at {stretch.From} (line {stretch.Line}) and not at "
                        + $"{before.Through} (line {before.Line})";
                before = stretch;
                var expected =
                    whole.Events.Where(e => e.Revision > stretch.From && e.Revision <= stretch.Through).ToList();
                for (var i = 0; i < Math.Max(expected.Count, stretch.Events.Count); i++)
                {
                    var (wanted, told) = (expected.ElementAtOrDefault(i), stretch.Events.ElementAtOrDefault(i));
                    if (wanted != told)
                        return $"watch {watch.Key} (line {stretch.Line}), from {stretch.From} up to {stretch.Through}: "
                            + $"event {i} is {told?.ToString() ?? "missing"} instead of {wanted?.ToString() ?? "none"}";
                }
            }
        }

        return null;
    }

    /// <summary>A write that a watch reported. A null value means that the key was deleted.</summary>
    private sealed record ReportedWrite(ulong Revision, string Key, string? Value);

    /// <summary>The events that a watch reported in one uninterrupted segment.</summary>
    private sealed record WatchSegment(int Watch, ulong? From, ulong? Through, IReadOnlyList<ReportedWrite> Events,
        long Call,
        long Return, int Line)
    {
        public static WatchSegment Of(string file, Entry entry)
        {
            try
            {
                var found = entry.Out!.AsObject();
                return new WatchSegment(found["watch"]!.GetValue<int>(), found["from"]?.GetValue<ulong>(),
                    found["through"]?.GetValue<ulong>(),
                    [.. found["events"]!.AsArray().Select(
                        e => new ReportedWrite(e![0]!.GetValue<ulong>(), e[1]!.GetValue<string>(),
                        e[2]?.GetValue<string>()))],
                        entry.Call, entry.Return, entry.Line);
            }
            catch (Exception e) when (e is InvalidOperationException or NullReferenceException or FormatException
                or JsonException or ArgumentOutOfRangeException)
            {
                throw new UsageException(
                    $"{file}:{entry.Line}: \"out\" of a watch must be an object with watch, from, through and events: "
                    + $"{e.Message}");
            }
        }
    }
}
