using System.Globalization;

namespace KvStore.TestRunner;

/// <summary>
/// Measures the CPU time of each part, because its duration depends on the parts beside it. Linux adds the time of a
/// process to the parent that waits for it. Nobody waits for detached processes, such as the nodes of a local cluster,
/// or for a test host that exits late. Processes are therefore also sampled, and count for the part that started them.
/// Each method misses some time, so the greater result is reported. The compiler server can be older than the run.
/// Its time counts for the build that is running, and otherwise for its own account. Thread-safe.
/// </summary>
internal sealed class CpuAccounts : IDisposable
{
    /// <summary>The account for the compilations that scripts start.</summary>
    public const string Compiler = "compiler";

    private const double TicksPerSecond = 100;

    /// <summary>The Unix time and the machine's ticks at the start. It also marks the run's processes.</summary>
    private const string StartVariable = "KV_RUN_START";

    private static readonly string Self = $"{Environment.ProcessId}";

    private readonly string _runVariable;
    private readonly long[] _start;
    private readonly Dictionary<string, (string Part, long Waited, long Sampled)> _accounts = [];
    private readonly Dictionary<string, long> _seenCompilerTicks = [];
    private readonly Dictionary<string, long> _compilerTicksByPart = [];
    private readonly Timer _sampler;
    private string _compilerPayer = Compiler;
    private long _waitedTicks = Stat.Of("self")!.WaitedTicks;

    public CpuAccounts()
    {
        // .ci/run sets the variable and installs programs in this process, before it executes the scheduler.
        var start = Environment.GetEnvironmentVariable(StartVariable);
        if (start is not null) _accounts["setup"] = ("setup", _waitedTicks, 0);
        start ??= $"{DateTimeOffset.UtcNow.ToUnixTimeSeconds()},{MachineTicks()}";
        Environment.SetEnvironmentVariable(StartVariable, start);
        (_runVariable, _start) = ($"{StartVariable}={start}", [.. start.Split(',').Select(Number)]);
        _sampler = new(_ => Sample(), null, TimeSpan.Zero, TimeSpan.FromSeconds(1));
    }

    public TimeSpan Elapsed => DateTimeOffset.UtcNow - DateTimeOffset.FromUnixTimeSeconds(_start[0]);

    /// <summary>The CPU time of all processes since the start, including those that do not belong to the run.</summary>
    public double MachineSeconds => (MachineTicks() - _start[1]) / TicksPerSecond;

    /// <summary>Call this as soon as the command of a part has exited.</summary>
    public void AddExited(string part)
    {
        lock (_accounts)
        {
            var waited = Stat.Of("self")!.WaitedTicks;
            (_accounts[part], _waitedTicks) = ((part, waited - _waitedTicks, 0), waited);
        }
    }

    /// <summary>From now on, the time of the compiler server counts for this part.</summary>
    public void ChargeCompilerTo(string part)
    {
        lock (_accounts)
        {
            Sample();
            _compilerPayer = part;
        }
    }

    public Dictionary<string, double> SecondsByPart()
    {
        lock (_accounts)
        {
            Sample();
            var ownTicks = _accounts.Values.GroupBy(account => account.Part).Select(part =>
                KeyValuePair.Create(part.Key, Math.Max(part.Sum(each => each.Waited), part.Sum(each => each.Sampled))));

            return ownTicks.Concat(_compilerTicksByPart).GroupBy(ticks => ticks.Key)
                .ToDictionary(part => part.Key, part => part.Sum(ticks => ticks.Value) / TicksPerSecond);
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
            if (!char.IsAsciiDigit(process[0]) || process == Self) continue;
            var part = PartOf(process);
            var isCompiler = Read(process, "cmdline")?.Contains("/VBCSCompiler", StringComparison.Ordinal) == true;
            if ((part is null && !isCompiler) || Stat.Of(process) is not { } stat) continue;
            var isDetached = stat.Parent != Self && PartOf(stat.Parent) is null;
            var key = $"{process} {stat.StartTime}";
            lock (_accounts)
            {
                if (isCompiler) ChargeCompiler(key, stat.OwnTicks, isOlderThanRun: part is null);
                else _accounts[key] = (part!, isDetached ? stat.OwnTicks + stat.WaitedTicks : 0, stat.OwnTicks);
            }
        }
    }

    private void ChargeCompiler(string key, long ticks, bool isOlderThanRun)
    {
        var seen = _seenCompilerTicks.GetValueOrDefault(key, isOlderThanRun ? ticks : 0);
        var added = Math.Max(ticks - seen, 0);

        _seenCompilerTicks[key] = seen + added;
        _compilerTicksByPart[_compilerPayer] = _compilerTicksByPart.GetValueOrDefault(_compilerPayer) + added;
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
