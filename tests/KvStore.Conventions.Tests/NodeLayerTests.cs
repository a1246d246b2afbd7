using System.Text.RegularExpressions;

namespace KvStore.Conventions.Tests;

/// <summary>The layers of KvStore.Node. A folder uses only its own layer and lower ones.</summary>
public sealed partial class NodeLayerTests
{
    private const string Project = "src/KvStore.Node";

    /// <summary>
    /// The folders of each layer, lowest first. A file of the root namespace belongs to the lowest layer, unless it is
    /// listed here.
    /// </summary>
    private static readonly string[][] Layers =
    [
        ["Admission", "Measures", "Memory", "Startup", "Time", "Transport", "Workers"],
        ["Apply", "Checkpoints", "Consensus", "Disk", "Health", "Replicas", "Snapshots", "NodeServices.cs",
            "WriteBatch.cs"],
        ["Calls", "Forwarding", "Leases", "Locks", "Reads", "Routing", "SnapshotReads", "Transactions", "Users",
            "Watches", "Writes"],
        ["Backups", "Balancing", "Expiry", "HandOffs", "Indexes", "Keyspaces", "Leadership", "Membership",
            "Reconciliation", "Reports", "Scrubbing"],
        ["Runtime", "KvNode.cs", "NodeRuntime.cs", "NodeStatus.cs"],
    ];

    private static readonly (string Part, string Path, string Code)[] Files =
    [
        .. Repository.Sources(Project).Select(file =>
            (file.Path.Split('/')[2], file.Path, CommentOrText().Replace(string.Join('\n', file.Lines), ""))),
    ];

    /// <summary>For each type of the project, the folder or the root file that declares it.</summary>
    private static readonly ILookup<string, string> PartsOfType = Files
        .SelectMany(file => Declaration().Matches(file.Code).Select(type => (Name: type.Groups[1].Value, file.Part)))
        .ToLookup(type => type.Name, type => type.Part, StringComparer.Ordinal);

    [Fact]
    public void The_table_lists_every_folder_and_nothing_that_is_gone()
    {
        var parts = Files.Select(file => file.Part).Distinct().ToList();
        var listed = Layers.SelectMany(layer => layer).ToList();
        Assert.Empty(parts.Where(part => !IsRootFile(part)).Except(listed));
        Assert.Empty(listed.Except(parts));
    }

    [Fact]
    public void No_file_uses_a_higher_layer() => Assert.Empty(
        from file in Files
        from used in PartsUsedBy(file.Code)
        where LayerOf(used) > LayerOf(file.Part)
        select $"{file.Path} uses {used}");

    [Theory]
    [InlineData("using KvStore.Node.Balancing;", "Balancing")]
    [InlineData("using static KvStore.Node.Balancing.Planner;", "Balancing")]
    [InlineData("Node.Balancing.Balancer balancer;", "Balancing")]
    [InlineData("Balancing.Balancer balancer;", "Balancing")]
    [InlineData("Transactions.Turns.HotKeyScheduler turns;", "Transactions")]
    [InlineData("KvNode node;", "KvNode.cs")]
    [InlineData("KvStore.Node.ReplicaStatus status;", "NodeStatus.cs")]
    public void A_use_is_found_however_it_is_written(string code, string part) =>
        Assert.Equal([part], PartsUsedBy(code));

    private static IEnumerable<string> PartsUsedBy(string code) =>
        DottedName().Matches(code).SelectMany(name => PartsNamedBy(name.Groups["path"].Value.Split('.'),
            isQualified: name.Groups["project"].Success)).Distinct();

    private static IEnumerable<string> PartsNamedBy(string[] path, bool isQualified) =>
        // In an unqualified name, the first word may be a member that happens to have the name of a folder.
        isQualified && Layers.Any(layer => layer.Contains(path[0]))
        || path.Skip(1).Any(word => PartsOfType[word].Contains(path[0]))
            ? [path[0]] : PartsOfType[path[0]].Where(IsRootFile);

    private static int LayerOf(string part) => Math.Max(0, Array.FindIndex(Layers, layer => layer.Contains(part)));

    private static bool IsRootFile(string part) => part.EndsWith(".cs", StringComparison.Ordinal);

    /// <summary>
    /// Matches comments and string literals, which the test removes from the code. It skips interpolated strings,
    /// because they contain code.
    /// </summary>
    [GeneratedRegex("""//.*|(?<=[\s(])"(?:[^"\\\n]|\\.)*"(?!")""")]
    private static partial Regex CommentOrText();

    [GeneratedRegex(@"^(?:public|internal)[a-z ]* (?:class|struct|enum|interface|record) ([A-Z]\w*)",
        RegexOptions.Multiline)]
    private static partial Regex Declaration();

    [GeneratedRegex(@"\b(?<project>(?:KvStore\.)?Node\.)?(?<path>\w+(?:\.\w+)*)")]
    private static partial Regex DottedName();
}
