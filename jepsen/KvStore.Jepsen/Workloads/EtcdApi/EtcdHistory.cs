using System.Text;
using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads.EtcdApi;

/// <summary>Checks the registers for linearizability, and the feed with <see cref="WatchHistory"/>.</summary>
internal static class EtcdHistory
{
    /// <exception cref="UsageException">A line is malformed.</exception>
    /// <exception cref="HistoryFormatException">An operation on a register is malformed.</exception>
    public static HistoryCheckResult Judge(string file, CancellationToken cancellationToken)
    {
        var feed = HistoryFile.Read(file).Where(entry => entry.Key == EtcdFeed.Prefix).ToList();
        var watches = WatchHistory.Judge(file, feed, cancellationToken);
        // The lines of the feed are blanked instead of removed, so that the line numbers in the evidence match the
        // file.
        var lines = File.ReadAllLines(file);
        foreach (var entry in feed) lines[entry.Line - 1] = "";
        using var rest = new MemoryStream(Encoding.UTF8.GetBytes(string.Join('\n', lines)));
        var registers = HistoryCheckResult.Of(History.Read(rest, file), cancellationToken);
        var (worse, other) = registers.Verdict == Verdict.NotLinearizable || watches.Verdict == Verdict.Linearizable
            ? (registers, watches) : (watches, registers);
        return worse with { Text = $"{worse.Text.TrimEnd()}\n{other.Text}" };
    }
}
