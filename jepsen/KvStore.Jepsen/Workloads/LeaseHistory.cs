using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Checks lease histories. Each key in the history represents one lease and one attached key. (1) A lease never expires
/// early: unless it was revoked, it can be renewed and its key can be read for 95% of the TTL after the start of the
/// latest acknowledged grant or renewal. (2) A lease that was reported as missing is never renewed again. (3) No
/// renewal succeeds after an acknowledged revocation. (4) No key remains at the end of the run, long after the last
/// renewal.
/// </summary>
internal static class LeaseHistory
{
    /// <summary>Grants a lease. The input is the TTL in milliseconds.</summary>
    public const string Grant = "grant";
    /// <summary>Writes the attached key. The output is whether the lease existed.</summary>
    public const string Put = "put-with-lease";
    /// <summary>Renews the lease. The output is whether the lease existed.</summary>
    public const string Renew = "renew";
    public const string Revoke = "revoke";
    /// <summary>Reads the attached key. The output is whether the key existed.</summary>
    public const string Read = "read";
    /// <summary>Reads the key after all leases should have expired. The output is whether the key existed.</summary>
    public const string FinalRead = "final-read";

    /// <summary>
    /// The fraction of the TTL that is guaranteed despite clock drift between the client and the servers.
    /// </summary>
    private const double Certain = 0.95;

    /// <exception cref="UsageException">A line is malformed.</exception>
    public static HistoryCheckResult Judge(string file, CancellationToken cancellationToken)
    {
        var (leases, renewals, reads) = (0, 0, 0);
        foreach (var entries in HistoryFile.Read(file).GroupBy(entry => entry.Key, StringComparer.Ordinal))
        {
            cancellationToken.ThrowIfCancellationRequested();
            leases++;
            renewals += entries.Count(entry => entry.Op == Renew && entry.Outcome == Outcome.Completed);
            reads += entries.Count(entry => entry.Op is Read or FinalRead && entry.Outcome == Outcome.Completed);
            if (FirstWrong(file, [.. entries]) is { } wrong)
                return Of(Verdict.NotLinearizable,
                    string.Create(CultureInfo.InvariantCulture,
                        $"{Verdict.NotLinearizable}: lease {entries.Key}: {wrong}"), cancellationToken);
        }

        return Of(Verdict.Linearizable,
            string.Create(CultureInfo.InvariantCulture,
                $"{Verdict.Linearizable}: {leases} leases, {renewals} renewals, {reads} reads"), cancellationToken);
    }

    /// <summary>Creates a result with an empty timeline.</summary>
    private static HistoryCheckResult Of(Verdict verdict, string text, CancellationToken cancellationToken) =>
        new(verdict, text, LinearizabilityChecker.Check(History.Of([]), cancellation: cancellationToken));

    private static string? FirstWrong(string file, List<Entry> entries)
    {
        var grant = entries.SingleOrDefault(entry => entry.Op == Grant)
            ?? throw Broken(file, entries[0], "the lease was never granted");
        var timeToLive = Milliseconds(file, grant) * 1_000_000L;
        foreach (var entry in entries)
            if (entry.Op is not (Grant or Put or Renew or Revoke or Read or FinalRead))
                throw Broken(file, entry, $"a lease has no operation \"{entry.Op}\"");
        var answered = entries.Where(entry => entry.Outcome == Outcome.Completed).ToList();
        foreach (var entry in answered)
        {
            if (entry.Op == FinalRead && IsTrue(file, entry))
                return $"line {entry.Line}: the key still exists at the end of the run";
            if (IsRefusal(file, entry, answered)
                && !entries.Any(
                    other => other.Op == Revoke && other.Call < entry.Return && other.Outcome != Outcome.Failed)
                && CertainUntil(file, answered, entry, timeToLive) is { } until && entry.Return < until)
                return $"line {entry.Line}: \"{entry.Op}\" found the lease expired "
                    + $"{(until - entry.Return) / 1e9:0.000} s too early";
            if (entry.Op == Renew && IsTrue(file, entry)
                && answered.FirstOrDefault(
                    other => other.Return < entry.Call
                        && (other.Op == Revoke || (other.Op is Renew or Put && !IsTrue(file, other)))) is { } end)
                return
                    $"line {entry.Line}: the lease was renewed after it had expired or been revoked (line {end.Line})";
        }

        return null;
    }

    /// <summary>Returns whether the response shows that the lease no longer existed.</summary>
    private static bool IsRefusal(string file, Entry entry, List<Entry> answered) => entry.Op switch
    {
        Renew or Put => !IsTrue(file, entry),
        Read => !IsTrue(file, entry)
            && answered.Any(put => put.Op == Put && put.Return < entry.Call && IsTrue(file, put)),
        _ => false,
    };

    /// <summary>
    /// Returns the earliest time at which the lease may expire, given the grants and renewals that were acknowledged
    /// before the entry's call.
    /// </summary>
    private static long? CertainUntil(string file, List<Entry> answered, Entry entry, long timeToLive)
    {
        long? newest = null;
        foreach (var other in answered)
            if (other.Return < entry.Call && (other.Op == Grant || (other.Op == Renew && IsTrue(file, other)))
                && (newest is null || other.Call > newest))
                newest = other.Call;
        return newest + (long)(timeToLive * Certain);
    }

    private static bool IsTrue(string file, Entry entry) => entry.Out?.GetValueKind() switch
    {
        JsonValueKind.True => true,
        JsonValueKind.False => false,
        _ => throw Broken(file, entry, "\"out\" must be true or false"),
    };

    private static int Milliseconds(string file, Entry grant) =>
        grant.In is JsonValue value && value.GetValueKind() == JsonValueKind.Number
            && value.TryGetValue<int>(out var milliseconds) && milliseconds > 0
            ? milliseconds : throw Broken(file, grant, "\"in\" of a grant must be milliseconds");

    private static UsageException Broken(string file, Entry entry, string reason) =>
        new($"{file}:{entry.Line}: {reason}");
}
