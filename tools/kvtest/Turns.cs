namespace KvStore.TestRunner;

/// <summary>Chooses the parts that take turns, while the run will end within its time limit. Thread-safe.</summary>
internal sealed class Turns
{
    /// <summary>Added to both sides of a ratio, so that it is near 1 until enough has been measured.</summary>
    private const double PriorSeconds = 60;

    private readonly CpuAccounts _cpu;
    private readonly TimeSpan _limit;
    private readonly List<Part> _waiting, _unfinished, _finished = [];

    public Turns(Selection selection, Part[] table, CpuAccounts cpu)
    {
        var order = table.Where(selection.TakesTurns).ToArray();
        new Random(selection.Seed).Shuffle(order);
        (_cpu, _limit) = (cpu, selection.Limit);
        (_waiting, _unfinished) = ([.. order], [.. table.Where(selection.Requires)]);
    }

    /// <summary>The parts that have not had their turn. Read this after the run.</summary>
    public IReadOnlyList<Part> Remaining => _waiting;

    /// <summary>Returns the first waiting part that fits, which the caller must run, or null.</summary>
    public Part? Take()
    {
        lock (_waiting)
        {
            if (_waiting.Find(Fits) is not { } part) return null;
            _waiting.Remove(part);
            _unfinished.Add(part);
            return part;
        }
    }

    public void MarkFinished(Part part)
    {
        lock (_waiting)
        {
            _unfinished.Remove(part);
            _finished.Add(part);
        }
    }

    /// <summary>
    /// The candidate must end in time itself. It also takes CPU time from the unfinished parts, so their work must
    /// fit too. The lone fault runs follow both. A fast host does not shorten a duration, because parts also wait.
    /// </summary>
    private bool Fits(Part candidate)
    {
        var used = _cpu.SecondsByPart();
        var elapsed = _cpu.Elapsed.TotalSeconds;
        var slowness = (_finished.Sum(Used) + PriorSeconds) / (_finished.Sum(part => part.CpuSeconds) + PriorSeconds);
        var cores = (used.Values.Sum() + PriorSeconds) / (elapsed + PriorSeconds);
        var isLone = _unfinished.ToLookup(part => part.Kind == PartKind.LoneFaultRun);
        var work = isLone[false].Append(candidate).Sum(part => Math.Max(part.CpuSeconds * slowness - Used(part), 0));
        return elapsed + Math.Max(Duration(candidate), work / cores) + isLone[true].Sum(Duration) < _limit.TotalSeconds;

        double Used(Part part) => used.GetValueOrDefault(part.Name);
        double Duration(Part part) => part.Seconds * Math.Max(slowness, 1);
    }
}
