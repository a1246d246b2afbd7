using KvStore.Linearizability;

namespace KvStore.Simulation.Checks;

/// <summary>
/// Checks that the history of each key is linearizable. The check also fails if it reaches its step or memory limit
/// without a result.
/// </summary>
internal sealed class LinearizabilityCheck(Findings findings)
{
    public const string Name = "linearizability";

    private const long StepsMax = 20_000_000;
    private const long MemoryBytesMax = 256 << 20;

    private readonly List<Operation> _operations = [];

    public void Add(Operation operation) => _operations.Add(operation);

    public CheckResult Finish()
    {
        var result =
            LinearizabilityChecker.Check(History.Of(_operations),
                new CheckOptions { StepsMax = StepsMax, MemoryBytesMax = MemoryBytesMax });
        if (result.Verdict != Verdict.Linearizable) findings.Report(Name, result.ToString());
        return result;
    }
}
