using System.Globalization;

namespace KvStore.Node.Balancing;

/// <summary>Formats the numbers in the planner's explanations.</summary>
internal static class BalanceText
{
    private static readonly string[] Units = ["KiB", "MiB", "GiB", "TiB"];

    public static string Size(double bytes)
    {
        if (bytes < 1024) return string.Create(CultureInfo.InvariantCulture, $"{bytes:0} B");
        var unit = Math.Min((int)Math.Log2(bytes) / 10, Units.Length);
        return string.Create(CultureInfo.InvariantCulture, $"{bytes / Math.Pow(1024, unit):0.0} {Units[unit - 1]}");
    }

    public static string Time(TimeSpan time) =>
        string.Create(CultureInfo.InvariantCulture, $"{Math.Ceiling(time.TotalSeconds):0} s");

    public static string SizeOf(GroupLoadSnapshot group) =>
        $"group {group.Id} holds {Size(group.Bytes)}, and its share is {Size(group.Share)}";

    public static string LoadOf(GroupLoadSnapshot group, ClusterSurvey survey) =>
        string.Create(CultureInfo.InvariantCulture,
        $"group {group.Id} serves {group.Load:0} operations per second at {group.Utilization:0%} utilization, "
        + $"and the mean is {survey.MeanLoad:0} per second");

    public static string SpareCapacityOf(GroupLoadSnapshot group, BalancingPolicy policy) =>
        string.Create(CultureInfo.InvariantCulture,
        $"group {group.Id} serves {group.Load:0} operations per second at only {group.Utilization:0%} utilization, "
        + $"and a split pays from {policy.UtilizationHigh:0%}");

    public static string ImmovableLoadOf(GroupLoadSnapshot group) =>
        string.Create(CultureInfo.InvariantCulture,
        $"group {group.Id} serves {group.Load:0} operations per second at {group.Utilization:0%} utilization, ")
        + "but a split would use the same CPUs, because every node holds every group; add nodes for more capacity";
}
