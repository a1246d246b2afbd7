using System.CommandLine;

namespace KvStore.Simulation.Planting;

/// <summary>The option <c>--plant</c> of all simulators.</summary>
internal sealed class PlantOption(ToolCommand line)
{
    private readonly Option<string?> _option = line.Text("--plant", "Enables a planted bug; an unknown name lists all");

    /// <summary>Enables the bugs that the option names, and returns the arguments that repeat that choice.</summary>
    /// <exception cref="UsageException">A name is not known.</exception>
    public string Activate(ParseResult parsed)
    {
        if (parsed.GetValue(_option) is not { } names) return "";

        Plants.Set(Parse(names));
        return $" --plant {names}";
    }

    /// <exception cref="UsageException">A name is not known.</exception>
    public static IReadOnlyList<PlantedBug> Parse(string names)
    {
        if (Plants.All.Count == 0)
            throw new UsageException("--plant: this build has no planted bugs; tools/simulate builds one that has");

        try
        {
            return Plants.Parse(names);
        }
        catch (ArgumentException unknown)
        {
            throw new UsageException(unknown.Message);
        }
    }
}
