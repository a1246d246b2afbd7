using System.Diagnostics;
using System.Text.RegularExpressions;
using KvStore.Jepsen.Processes;

namespace KvStore.Jepsen.Requests;

/// <summary>Checks the nodes from outside, by their CPU time and their logs.</summary>
internal static partial class NodeChecks
{
    /// <summary>The share of a core below which a node is idle. Even on a busy machine, a spin gets more.</summary>
    private const double IdleShare = 0.08;

    private static readonly TimeSpan Window = TimeSpan.FromSeconds(2), IdleTimeout = TimeSpan.FromMinutes(1);

    public static async Task ExpectIdleAsync(ProcessCluster cluster, Findings findings,
        CancellationToken cancellationToken)
    {
        var (clock, busy) = (Stopwatch.StartNew(), cluster.Nodes.Select(node => (Node: node, Share: 1.0)).ToList());
        while (busy.Count > 0 && clock.Elapsed < IdleTimeout)
        {
            var (began, before) = (clock.Elapsed, busy.ConvertAll(each => each.Node.CpuTime));
            await Task.Delay(Window, cancellationToken);
            busy = [.. busy.Select((each, i) =>
                (each.Node, Share: (each.Node.CpuTime - before[i]) / (clock.Elapsed - began)))
                .Where(each => each.Share >= IdleShare)];
        }
        foreach (var (node, share) in busy)
            findings.Add($"node {node.Id}", $"it uses {share:P0} of a core a minute after the last call");
    }

    public static void ExpectCleanLogs(ProcessCluster cluster, Findings findings)
    {
        foreach (var node in cluster.Nodes)
        {
            foreach (var line in File.ReadLines(node.LogFile))
                if (Failure().Match(line) is { Success: true } failure)
                    findings.Add("a log", line[failure.Index..], node.LogFile);
        }
    }

    [GeneratedRegex(@"(?<=^\S+ )(fail|crit)\b|Unhandled exception|\b[\w.]+Exception\b")]
    private static partial Regex Failure();
}
