using KvStore.Jepsen.Nemeses;
using KvStore.Jepsen.Workloads;

namespace KvStore.Jepsen;

/// <summary>The part of <c>--help</c> that follows the usage lines.</summary>
internal static class HelpText
{
    private const int NameWidth = 22;

    public static string Details => $"""

        commands:
          run                   runs a workload on a real cluster under faults, and checks the recorded history
          check                 checks a history that was recorded earlier
          soak                  runs every workload under every nemesis
          soak kill|power       repeats kills or power cuts, and reads back every acknowledged write
          soak limits           fills a cluster up to every limit, and then copies, moves, backs up and restarts
          soak ageing           churns everything but the amount of live data, and fails if a resource keeps growing
          soak requests         calls every method of every API with generated requests
          suite                 executes the fault runs that jepsen/suite.txt lists

        workloads:
        {Rows(WorkloadList.Selectable.Select(each => (each.Name, each.Summary)))}

        nemeses:
        {Rows(NemesisList.All.Select(each => (each.Name, each.Summary)).Append(("none", "inject no faults")))}

        exit codes: 0 passed, 1 a violation was found or the result is unknown, 2 usage error
        jepsen/README.md describes the options and the results.
        """;

    private static string Rows(IEnumerable<(string Name, string Summary)> rows) =>
        string.Join('\n', rows.Select(row => $"  {row.Name,-NameWidth}{row.Summary}"));
}
