using KvStore.Jepsen.Nemeses;

namespace KvStore.Jepsen.Reports;

/// <summary>Selects and names the faults that were active during a period.</summary>
internal static class FaultText
{
    private const int NamedMax = 3;

    public static List<Fault> During(this IEnumerable<Fault> faults, long begin, long end) =>
        [.. faults.Where(fault => fault.Begin <= end && (fault.End ?? long.MaxValue) >= begin)];

    public static string List(IReadOnlyList<Fault> faults) =>
        string.Join("; ", faults.Take(NamedMax).Select(fault => fault.What))
        + (faults.Count > NamedMax ? $"; and {faults.Count - NamedMax} more" : "");
}
