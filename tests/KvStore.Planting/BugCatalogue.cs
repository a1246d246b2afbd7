using System.Globalization;
using System.Text.RegularExpressions;

namespace KvStore.Planting;

/// <summary>
/// The bugs that are planted on purpose, read from files in a diff-like format. Each bug starts with a line
/// "name (category): description", followed by the search that finds it, and by its edits:
/// <code>
/// stale-read (31): any replica serves a linearizable read from what it has applied
/// common: --seconds 10
/// @@ ReadPath.cs
/// +if (PLANTED) return true;
///  if (consistency is ReadConsistency.Quorum
/// </code>
/// Edits that precede the first bug in a file belong to no bug and are always active.
/// </summary>
public sealed partial class BugCatalogue
{
    /// <summary>The directory of the catalogue, relative to the repository root.</summary>
    public const string Folder = "tests/KvStore.Simulation/Planting/Bugs";

    private const string FileMark = "@@ ";

    private readonly List<PlantedBug> _bugs = [];
    private readonly List<SourceEdit> _edits = [];

    public IReadOnlyList<PlantedBug> Bugs => _bugs;
    public IReadOnlyList<SourceEdit> Edits => _edits;

    /// <exception cref="EditException">A line is malformed, or two bugs have the same name.</exception>
    public static BugCatalogue Read(string root)
    {
        var catalogue = new BugCatalogue();
        var files = Directory.EnumerateFiles(Path.Combine(root, Folder), "*.diff");
        foreach (var file in files.Order(StringComparer.Ordinal))
            catalogue.Add(Path.GetFileName(file), File.ReadAllLines(file));
        return catalogue;
    }

    public void Add(string file, IReadOnlyList<string> lines)
    {
        var owner = file;
        List<EditLine>? edit = null;
        for (var i = 0; i < lines.Count; i++)
        {
            var line = lines[i];
            if (line.Length == 0)
                edit = null;
            else if (line.StartsWith(FileMark, StringComparison.Ordinal))
                _edits.Add(new SourceEdit(owner, line[FileMark.Length..].Trim(), edit = []));
            else if (edit is not null && line[0] is EditLine.Kept or EditLine.Removed or EditLine.Added)
                edit.Add(new EditLine(line[0], line[1..]));
            else if (Heading().Match(line) is { Success: true } heading)
                owner = Add(heading);
            else if (Search().Match(line) is { Success: true } search && owner != file)
                SetSearch(search);
            else
                throw new EditException($"{file}, line {i + 1}: no bug, no file and no line of an edit: {line}");
        }
    }

    private string Add(Match heading)
    {
        var name = heading.Groups["name"].Value;
        if (_bugs.Any(bug => bug.Name == name)) throw new EditException($"{name}: two bugs have this name");
        var row = int.Parse(heading.Groups["row"].Value, CultureInfo.InvariantCulture);
        _bugs.Add(new PlantedBug(name, row, heading.Groups["what"].Value));
        return name;
    }

    private void SetSearch(Match search)
    {
        var bug = _bugs[^1];
        if (bug.Tier is not null) throw new EditException($"{bug.Name}: a bug belongs to only one search");
        _bugs[^1] = bug with { Tier = search.Groups["tier"].Value, Options = search.Groups["options"].Value };
    }

    [GeneratedRegex(@"^(?<name>[a-z][a-z-]*) \((?<row>\d+)\): (?<what>.+)$")]
    private static partial Regex Heading();

    [GeneratedRegex("^(?<tier>common|rare|processes): (?<options>.+)$")]
    private static partial Regex Search();
}
