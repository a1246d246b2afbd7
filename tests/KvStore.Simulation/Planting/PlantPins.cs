using System.Globalization;

namespace KvStore.Simulation.Planting;

/// <summary>
/// Verifies that each planted bug is detected by its pin, which is the simulation scenario ("world") and seed that
/// pins.txt lists for the bug. A change to the product or the simulator can change what a seed does, so other seeds of
/// that scenario are tried before a bug counts as missed. The scenario "none" marks a bug that no search has found. A
/// line of pins.txt may end with the number of simulated seconds that its seed needs to detect the bug.
/// </summary>
internal static class PlantPins
{
    private const string Nowhere = "none";
    private const int OtherSeeds = 100;

    /// <summary>
    /// Whether each seed in pins.txt is also run without its bug, and must then pass. Only full-size test runs do this,
    /// because it doubles the cost and the other simulations would already reveal a check that raises false alarms.
    /// </summary>
    public static bool ConfirmsKnownSeeds => Environment.GetEnvironmentVariable("KV_TEST_SIZE") == "full";

    /// <summary>
    /// Runs the pinned seeds. The verification passes if every bug has a line in pins.txt and every pinned bug is
    /// detected. If a bug is detected only by a seed other than the pinned seed, that seed must also pass without the
    /// bug.
    /// </summary>
    public static SimulationVerdict Verify(TextWriter output)
    {
        var pins = Read();
        var start = Environment.CpuUsage.TotalTime;
        var found = 0;
        List<string> unfound = [];
        List<(string World, int Seed)> toConfirm = [];
        var bugs = PlantCommand.Simulated;
        foreach (var bug in bugs)
        {
            if (!pins.TryGetValue(bug, out var pin)) output.WriteLine($"{bug.Name}: NO LINE in pins.txt");
            else if (pin.World == Nowhere) unfound.Add(bug.Name);
            else if (Find(bug, pin.World, pin.Seed, pin.Duration) is { } there)
            {
                found++;
                if (ConfirmsKnownSeeds || there.Seed != pin.Seed) toConfirm.Add((there.World, there.Seed));
                if (there.Seed != pin.Seed)
                    output.WriteLine($"= A pin has moved. Update pins.txt: {bug.Name} {there.World} {there.Seed}");
                output.WriteLine(PlantCommand.Row(there));
            }
            else
            {
                output.WriteLine($"{bug.Name}: NOT FOUND in {OtherSeeds} seeds of {pin.World}; "
                    + $"search with --plants {bug.Name} and pin it again");
            }
        }
        var failing = FailWithoutBug(toConfirm, output);
        output.WriteLine($"not found by any search yet: {(unfound.Count == 0 ? "none" : string.Join(", ", unfound))}");
        output.WriteLine(
            string.Create(CultureInfo.InvariantCulture,
                $"{found} of {bugs.Count - unfound.Count} pinned bugs found, {failing} pins that fail without a bug, {unfound.Count} bugs without a pin, {(Environment.CpuUsage.TotalTime - start).TotalSeconds:F0} s of CPU time"));
        return found + unfound.Count == bugs.Count && failing == 0
            ? SimulationVerdict.Passed : SimulationVerdict.Wrong;
    }

    private static PlantFinding? Find(PlantedBug bug, string world, int pinned, TimeSpan? duration) =>
        (duration is null ? null : PlantSearch.Find(bug, world, pinned, duration))
        ?? Enumerable.Range(1, OtherSeeds).Prepend(pinned).Distinct()
            .Select(seed => PlantSearch.Find(bug, world, seed)).FirstOrDefault(finding => finding is not null);

    /// <summary>
    /// Runs the seeds without any planted bug, and returns how many of them fail. A seed that fails without its bug
    /// does not prove that the checks detect the bug.
    /// </summary>
    private static int FailWithoutBug(IEnumerable<(string World, int Seed)> pins, TextWriter output)
    {
        var failing = 0;
        foreach (var (world, seed) in pins.Distinct().Order())
        {
            if (PlantSearch.Judge(world, seed) is not var (_, check, message)) continue;
            failing++;
            output.WriteLine($"{world} {seed}: FAILS WITHOUT A BUG: {check}: {message}");
        }
        return failing;
    }

    private static Dictionary<PlantedBug, (string World, int Seed, TimeSpan? Duration)> Read()
    {
        using var stream = typeof(PlantPins).Assembly.GetManifestResourceStream("pins.txt")!;
        using var reader = new StreamReader(stream);
        Dictionary<PlantedBug, (string, int, TimeSpan?)> pins = [];
        while (reader.ReadLine() is { } line)
        {
            var words = line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
            if (words.Length == 0 || words[0] == "#") continue;
            var numbers = Array.ConvertAll(words[2..], word => int.Parse(word, CultureInfo.InvariantCulture));
            pins.Add(Plants.Parse(words[0])[0],
                (words[1], numbers[0], numbers is [_, var seconds] ? TimeSpan.FromSeconds(seconds) : null));
        }
        return pins;
    }
}
