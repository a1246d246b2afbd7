using System.Globalization;

namespace KvStore.TestRunner;

/// <summary>
/// Measures the CPU time of each part, because its duration depends on the parts beside it. Linux adds the time of a
/// process to the parent that waits for it. Nobody waits for detached processes, such as the nodes of a local cluster
/// and the compiler server, or for a test host that exits late. Processes are therefore also sampled, and count for the
/// part that started them. Each method misses some time, so the greater result is reported. Thread-safe.
/// </summary>
internal sealed class CpuAccounts : IDisposable
{
    private const double TicksPerSecond = 100;

    private readonly string _runVariable;
    private readonly long _machineAtStart = MachineTicks();
    private readonly Dictionary<string, (string Part, long Waited, long Sampled)> _accounts = [];
    private readonly Timer _sampler;
    private long _waitedTicks = Stat.Of("self")!.WaitedTicks;

    /// <param name="runVariable">An assignment that only the environments of this run's processes contain.</param>
    public CpuAccounts(string runVariable)
    {
        _runVariable = runVariable;
        _sampler = new(_ => Sample(), null, TimeSpan.Zero, TimeSpan.FromSeconds(1));
    }

    /// <summary>Call this as soon as the command of a part has exited.</summary>
    public void AddExited(string part)
    {
        lock (_accounts)
        {
            var waited = Stat.Of("self")!.WaitedTicks;
            (_accounts[part], _waitedTicks) = ((part, waited - _waitedTicks, 0), waited);
        }
    }

    public string Describe()
    {
        lock (_accounts)
        {
            var parts = _accounts.Values.GroupBy(account => account.Part)
                .Select(part => (Name: part.Key,
                    Seconds: Math.Max(part.Sum(each => each.Waited), part.Sum(each => each.Sampled)) / TicksPerSecond))
                .OrderByDescending(part => part.Seconds).ToList();
            var machine = (MachineTicks() - _machineAtStart) / TicksPerSecond;
            return $"CPU seconds: {parts.Sum(part => part.Seconds):F0} of the machine's {machine:F0}. "
                + string.Join(", ", parts.Select(part => $"{part.Name} {part.Seconds:F0}"));
        }
    }

    public void Dispose() => _sampler.Dispose();

    /// <summary>The time that all CPUs have spent in user mode, at a low priority and in the kernel.</summary>
    private static long MachineTicks() => File.ReadLines("/proc/stat").First()
        .Split(' ', StringSplitOptions.RemoveEmptyEntries)[1..4].Sum(Number);

    private static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);

    /// <summary>Returns null if the process has exited or belongs to another user.</summary>
    private static string? Read(string process, string file)
    {
        try
        {
            return File.ReadAllText($"/proc/{process}/{file}");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    private void Sample()
    {
        foreach (var process in new DirectoryInfo("/proc").EnumerateDirectories().Select(folder => folder.Name))
        {
            if (!char.IsAsciiDigit(process[0]) || PartOf(process) is not { } part || Stat.Of(process) is not { } stat)
                continue;
            var isDetached = stat.Parent != $"{Environment.ProcessId}" && PartOf(stat.Parent) is null;
            lock (_accounts)
                _accounts[$"{process} {stat.StartTime}"] =
                    (part, isDetached ? stat.OwnTicks + stat.WaitedTicks : 0, stat.OwnTicks);
        }
    }

    private string? PartOf(string process) =>
        Read(process, "environ")?.Split('\0') is { } variables && variables.Contains(_runVariable)
            ? Array.Find(variables, each => each.StartsWith("KV_PART=", StringComparison.Ordinal))?.Split('=')[1]
            : null;

    private sealed record Stat(string Parent, long OwnTicks, long WaitedTicks, string StartTime)
    {
        /// <summary>The fields are counted from the end of the program's name, which can contain spaces.</summary>
        public static Stat? Of(string process) =>
            Read(process, "stat")?.Split(')')[^1].Split(' ') is { Length: > 20 } fields
                ? new(fields[2], fields[12..14].Sum(Number), fields[14..16].Sum(Number), fields[20]) : null;
    }
}
