using System.CommandLine;
using KvStore.Simulation.Planting;

namespace KvStore.Metamorphic.WholeStack;

/// <summary>The options with which a command of the stack simulation enables or searches for planted bugs.</summary>
/// <param name="name">The arguments of <c>tools/simulate</c> that select the command.</param>
/// <param name="foundBy">The word with which the catalogue assigns bugs to the command.</param>
/// <param name="gateSeeds">Only seeds below this number may find planted bugs.</param>
internal sealed class PlantOptions(SeedsCommand command, string name, string foundBy, ulong gateSeeds)
{
    private readonly Option<string?>
        _plant = command.Line.Text("--plant", "Enables a planted bug"),
        _plants = command.Line.Text("--plants", "Requires that the gate's seeds find these planted bugs, or all");

    private readonly Option<bool>
        _repin = command.Line.Flag("--repin", $"With --plants, rewrites {StackPlants.PinsFile}"),
        _count = command.Line.Flag("--count", "With --plants, lists all seeds that find each bug");

    /// <summary>Enables the bug of <c>--plant</c>, if any, and returns the arguments that repeat that choice.</summary>
    public string Activate(ParseResult parsed)
    {
        if (parsed.GetValue(_plant) is not { } plant) return "";

        StackPlants.Activate(PlantCommand.Parse(plant));
        return $" --plant {plant}";
    }

    /// <summary>Returns the search that <c>--plants</c> requests, or null without that option.</summary>
    /// <param name="run">Runs one seed, and returns its violation or null.</param>
    public StackPlants? SearchOf(ParseResult parsed, IEnumerable<ulong> seeds, Func<ulong, Task<string?>> run)
    {
        if (parsed.GetValue(_plants) is not { } names) return null;

        var bugs = names == "all" ? Plants.All.Where(bug => bug.FoundBy == foundBy) : PlantCommand.Parse(names);
        return new StackPlants(name, [.. bugs], [.. seeds.TakeWhile(seed => seed < gateSeeds)], run)
        {
            Counts = parsed.GetValue(_count),
            Repins = parsed.GetValue(_repin),
        };
    }
}
