namespace KvStore.Simulation.Planting;

/// <summary>
/// Tracks which planted bugs are active in this process. In a normal build, the list of bugs is empty. The tool in
/// tests/KvStore.Planting copies the sources and inserts the bugs. In that copy, this class is part of the product and
/// lists the bugs.
/// </summary>
public static class Plants
{
    /// <summary>
    /// The environment variable from which a server reads the comma-separated names of the bugs to activate.
    /// </summary>
    public const string Variable = "KVSTORE_PLANT";

    public static IReadOnlyList<PlantedBug> All { get; } = [];

    private static readonly bool[] InForce = new bool[All.Count];
    private static readonly bool[] WasEvaluated = new bool[All.Count];

    public static bool Has(int number)
    {
        WasEvaluated[number] = true;
        return InForce[number];
    }

    /// <summary>Activates the bugs. Call this before the first node starts, or between the runs of a search.</summary>
    public static void Set(params IEnumerable<PlantedBug> bugs)
    {
        Array.Clear(InForce);
        Array.Clear(WasEvaluated);
        foreach (var bug in bugs) InForce[bug.Number] = true;

        // The SDK, the backup library and kvctl cannot reference this class.
        AppContext.SetData("KvStore.Planted", new Func<int, bool>(Has));
    }

    /// <summary>Returns the bugs whose switches have been evaluated since the last <see cref="Set"/>.</summary>
    public static IReadOnlySet<PlantedBug> Evaluated() => All.Where(bug => WasEvaluated[bug.Number]).ToHashSet();

    /// <exception cref="ArgumentException">A name is unknown. The message lists the valid names.</exception>
    public static IReadOnlyList<PlantedBug> Parse(string names) =>
        [.. names.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries).Select(Find)];

    private static PlantedBug Find(string name) => All.FirstOrDefault(bug => bug.Name == name) ?? throw Unknown(name);

    private static ArgumentException Unknown(string name) =>
        new($"no planted bug is called '{name}'; there are: {string.Join(", ", All.Select(bug => bug.Name))}");
}
