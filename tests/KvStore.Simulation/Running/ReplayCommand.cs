using System.Globalization;
using System.Text;

namespace KvStore.Simulation.Running;

/// <summary>Builds the command line that reproduces a run.</summary>
internal static class ReplayCommand
{
    public static string Of(ulong seed, SimulationOptions options)
    {
        var defaults = new SimulationOptions();
        var text = new StringBuilder().Append(CultureInfo.InvariantCulture, $"tools/simulate --seed {seed}");
        if (options.Workload is { } workload) text.Append(CultureInfo.InvariantCulture, $" --workload {workload}");
        if (options.Duration != defaults.Duration)
            text.Append(CultureInfo.InvariantCulture, $" --seconds {options.Duration.TotalSeconds}");
        if (options.Clients is { } clients) text.Append(CultureInfo.InvariantCulture, $" --clients {clients}");
        if (options.WithoutFaults.Count > 0)
            text.Append(CultureInfo.InvariantCulture, $" --without {NumberRanges.Format(options.WithoutFaults)}");
        if (options.OnlyFaults.Count > 0) text.Append(" --faults ").AppendJoin(',', options.OnlyFaults);
        if (options.OnOneMachine) text.Append(" --one-machine");
        if (options.HasSpareNodes) text.Append(" --spare-nodes");
        if (options.MovesRanges) text.Append(" --move-ranges");
        if (options.HasRegions) text.Append(" --regions");
        if (options.ChangesPolicies) text.Append(" --policies");
        if (options.PagesIndex) text.Append(" --paged-index");
        if (options.Encrypts) text.Append(" --encryption");
        if (options.MixesSettings) text.Append(" --mixed-settings");
        if (options.Upgrades) text.Append(" --upgrade");
        if (options.Forwards) text.Append(" --forward");
        return text.ToString();
    }
}
