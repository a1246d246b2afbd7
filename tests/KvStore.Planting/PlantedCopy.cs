using System.Globalization;

namespace KvStore.Planting;

/// <summary>
/// A copy of the sources of the simulator, the metamorphic test and the server, with all planted bugs in it. Only
/// changed files are written, so that the copy can be built incrementally.
/// </summary>
public sealed class PlantedCopy(string root)
{
    // Plants.cs and PlantedBug.cs normally belong to the simulator, and the list of bugs in Plants.cs is empty. Write
    // moves both files to src/KvStore.Raft in the copy, so that product code can test whether a bug is enabled, and
    // replaces the empty list (NoBugs) with the bugs of the catalogue.
    private const string Switches = "tests/KvStore.Simulation/Planting/Plants.cs";
    private const string BugRecord = "tests/KvStore.Simulation/Planting/PlantedBug.cs";
    private const string NoBugs = "All { get; } = [];";

    private static readonly string[] Folders =
    [
        "src", "tests/KvStore.Simulation", "tests/KvStore.Metamorphic", "jepsen/KvStore.Linearizability",
        "jepsen/KvStore.Jepsen/Workloads/Serializability", "tools/Shared",
    ];
    private static readonly string[] Files =
    [
        "jepsen/KvStore.Jepsen/Workloads/Indexes/SdkModel.cs",
        "Directory.Build.props", "Directory.Build.targets", "Directory.Packages.props", "tests/Directory.Build.props",
        "BannedSymbols.txt", "global.json", ".editorconfig", "docs/operating/monitoring.md",
    ];
    private static readonly string[] Built = ["bin", "obj"];

    /// <exception cref="EditException">Some edits do not apply. The message has one line for each.</exception>
    public void Write(string target)
    {
        var files = TextsOf(root);
        var catalogue = BugCatalogue.Read(root);
        foreach (var (path, text) in new PlantedSource(catalogue, files).Edited()) files[path] = text;
        var allBugs = $"All {{ get; }} = [{string.Join(", ", catalogue.Bugs.Select(Literal))}];";
        Move(files, Switches, text => text.Replace(NoBugs, allBugs, StringComparison.Ordinal));
        Move(files, BugRecord, text => text);
        foreach (var (path, text) in files)
        {
            var copy = Path.Combine(target, path);
            if (File.Exists(copy) && File.ReadAllText(copy) == text) continue;
            Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
            File.WriteAllText(copy, text);
        }
        foreach (var left in Under(target, Folders).Where(path => !files.ContainsKey(path)))
            File.Delete(Path.Combine(target, left));
    }

    /// <summary>Returns the text of every file to copy, by its path relative to the repository root.</summary>
    public static Dictionary<string, string> TextsOf(string root) =>
        Under(root, Folders).Concat(Files)
            .ToDictionary(path => path, path => File.ReadAllText(Path.Combine(root, path)), StringComparer.Ordinal);

    private static IEnumerable<string> Under(string root, IEnumerable<string> folders) =>
        from folder in folders
        where Directory.Exists(Path.Combine(root, folder))
        from file in Directory.EnumerateFiles(Path.Combine(root, folder), "*", SearchOption.AllDirectories)
        let path = Path.GetRelativePath(root, file).Replace('\\', '/')
        where !path.Split('/').Any(part => Built.Contains(part))
        select path;

    private static void Move(Dictionary<string, string> files, string from, Func<string, string> change)
    {
        files.Remove(from, out var text);
        files.Add($"src/KvStore.Raft/{Path.GetFileName(from)}", change(text!));
    }

    private static string Literal(PlantedBug bug, int number) => string.Create(CultureInfo.InvariantCulture,
        $"new({number}, \"{bug.Name}\", \"{bug.Tier}\", \"{bug.Options}\", \"{bug.What}\")");
}
