using System.Globalization;
using KvStore.Simulation.Planting;
using KvStore.Tools;

namespace KvStore.Metamorphic.WholeStack;

/// <summary>
/// Requires that each planted bug is found by a seed that passes without it. A bug's pinned seed is tried first. Each
/// seed runs once without bugs, and then only with those whose switch it has read, because no other can change it.
/// </summary>
/// <param name="seeds">The only seeds that may be tried.</param>
/// <param name="run">Runs one seed, and returns its violation or null.</param>
internal sealed class StackPlants(string command, List<PlantedBug> bugs, List<ulong> seeds,
    Func<ulong, Task<string?>> run)
{
    /// <summary>Has a line "name seed" for each bug. The path is relative to the repository.</summary>
    public const string PinsFile = "tests/KvStore.Simulation/Planting/stack-pins.txt";

    private readonly Dictionary<string, List<ulong>> _finders =
        bugs.ToDictionary(bug => bug.Name, _ => new List<ulong>());
    private readonly Dictionary<ulong, HashSet<string>> _switchesRead = [];
    private readonly HashSet<(PlantedBug, ulong)> _tried = [];
    private bool _hasFailedWithoutBug;

    /// <summary>Whether the search continues after a bug has been found.</summary>
    public bool Counts { get; init; }

    /// <summary>Whether the seeds that have found the bugs become their pins.</summary>
    public bool Repins { get; init; }

    /// <summary>Activates only these bugs. The result collects the names of all bugs whose switches are read.</summary>
    public static HashSet<string> Activate(IReadOnlyList<PlantedBug> active)
    {
        HashSet<string> read = [];
        Plants.Set(active);
        // The SDK and the backup library cannot reference Plants.
        AppContext.SetData("KvStore.Planted", new Func<string, bool>(name =>
        {
            read.Add(name);
            return active.Any(bug => bug.Name == name);
        }));
        return read;
    }

    /// <summary>Returns whether all bugs were found.</summary>
    public async Task<bool> FindAsync()
    {
        if (bugs.Count == 0) throw new UsageException("--plants: this build has no planted bugs");
        var pins = File.ReadLines(PinsFile).Select(line => line.Split(' '))
            .ToDictionary(words => words[0], words => ulong.Parse(words[1], CultureInfo.InvariantCulture));
        foreach (var bug in bugs)
            if (pins.TryGetValue(bug.Name, out var pin) && seeds.Contains(pin)) await TryAsync(bug, pin);
        // The seeds that have already run without bugs cost less, so they come first.
        foreach (var seed in seeds.OrderByDescending(_switchesRead.ContainsKey).ToList())
            foreach (var bug in bugs.Where(bug => Counts || _finders[bug.Name].Count == 0))
                await TryAsync(bug, seed);
        foreach (var (name, found) in _finders)
        {
            if (found.Count == 0) Console.WriteLine($"{name}: NOT FOUND in {seeds.Count} seeds of the gate");
            else if (Counts)
                Console.WriteLine($"{name}: {found.Count} of {seeds.Count} seeds ({string.Join(' ', found.Order())})");
            if (found is not [var first, ..] || (pins.TryGetValue(name, out var pin) && pin == first)) continue;
            pins[name] = first;
            if (!Repins)
                Console.WriteLine($"= The pin of {name} has moved. Run: tools/simulate {command} --plants all --repin");
        }
        if (Repins)
            File.WriteAllLines(PinsFile, Plants.All.Where(bug => pins.ContainsKey(bug.Name))
                .Select(bug => $"{bug.Name} {pins[bug.Name]}"));
        var missed = _finders.Values.Count(found => found.Count == 0);
        Console.WriteLine($"{bugs.Count - missed} of {bugs.Count} planted bugs found in "
            + $"{Environment.CpuUsage.TotalTime.TotalSeconds:F0} s of CPU time");
        return missed == 0 && !_hasFailedWithoutBug;
    }

    private async Task TryAsync(PlantedBug bug, ulong seed)
    {
        if (!_switchesRead.TryGetValue(seed, out var read))
        {
            read = _switchesRead[seed] = Activate([]);
            if (await run(seed) is { } failure)
            {
                Console.WriteLine($"seed {seed} FAILS WITHOUT A BUG: {failure}");
                _hasFailedWithoutBug = true;
                read.Clear();
            }
        }
        if (!read.Contains(bug.Name) || !_tried.Add((bug, seed))) return;
        Activate([bug]);
        if (await run(seed) is not { } violation) return;
        _finders[bug.Name].Add(seed);
        Console.WriteLine($"{bug.Name}: found at seed {seed}, {violation.Split('\n')[0]}");
    }
}
