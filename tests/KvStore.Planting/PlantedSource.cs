using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;

namespace KvStore.Planting;

/// <summary>Applies the edits of a catalogue to source files.</summary>
/// <param name="sources">The text of each file, by its path relative to the repository root.</param>
public sealed partial class PlantedSource(BugCatalogue catalogue, IReadOnlyDictionary<string, string> sources)
{
    private const string Class = "global::KvStore.Simulation.Planting.Plants";
    private const string Delegate =
        "(global::System.AppContext.GetData(\"KvStore.Planted\") as global::System.Func<int, bool>)";

    /// <summary>These projects do not reference the one that contains <see cref="Class"/>.</summary>
    private static readonly string[] ClientProjects = ["KvStore.Backup", "KvStore.Cli", "KvStore.Client"];

    /// <summary>
    /// Returns the text of each edited file, by path. The text contains the edits of all bugs at once, and each bug's
    /// code is guarded by a runtime check of whether that bug is enabled.
    /// </summary>
    /// <exception cref="EditException">Some edits do not apply. The message has one line for each.</exception>
    public IReadOnlyDictionary<string, string> Edited()
    {
        List<string> wrong = [];
        Dictionary<string, List<SourceChange>> changes = [];
        Dictionary<string, FoldedText> folded = [];
        foreach (var edit in catalogue.Edits)
        {
            try
            {
                var path = PathOf(edit);
                if (!folded.TryGetValue(path, out var source)) folded.Add(path, source = new FoldedText(sources[path]));
                if (!changes.TryGetValue(path, out var list)) changes.Add(path, list = []);
                list.AddRange(edit.In(source));
            }
            catch (EditException e)
            {
                wrong.Add(e.Message);
            }
        }
        foreach (var list in changes.Values) wrong.AddRange(Overlaps(list));
        if (wrong.Count > 0) throw new EditException(string.Join('\n', wrong));
        return changes.ToDictionary(file => file.Key, file => Apply(file.Key, file.Value), StringComparer.Ordinal);
    }

    /// <summary>Returns the path of the file that an edit changes, relative to the repository root.</summary>
    /// <exception cref="EditException">No file has that name, or several have.</exception>
    public string PathOf(SourceEdit edit) => sources.ContainsKey(edit.File)
        ? edit.File
        : sources.Keys.Where(path => path.EndsWith($"/{edit.File}", StringComparison.Ordinal)).ToList() switch
        {
            [var only] => only,
            [] => throw new EditException($"{edit.Owner}: no source is called {edit.File}"),
            var several =>
                throw new EditException($"{edit.Owner}: {edit.File} is the end of {string.Join(" and ", several)}"),
        };

    private static IEnumerable<string> Overlaps(List<SourceChange> changes) =>
        from removal in changes
        where removal.End > removal.Start
        from other in changes
        where other != removal && other.End > removal.Start && other.Start < removal.End
        select $"{removal.Owner}: it takes what {other.Owner} changes";

    /// <summary>
    /// Returns the text of a source file with the changes applied. Insertions at the same position appear in the order
    /// of the catalogue.
    /// </summary>
    private string Apply(string path, List<SourceChange> changes)
    {
        var source = sources[path];
        var text = new StringBuilder();
        var place = 0;
        foreach (var change in changes.OrderBy(change => change.Start).ThenBy(change => change.End))
        {
            text.Append(source, place, change.Start - place).Append(Switched(path, change));
            place = change.End;
            // The directive makes errors in the copy report the line numbers of the original source.
            if (change.Text.Length > 0 && path.EndsWith(".cs", StringComparison.Ordinal))
                text.Append(CultureInfo.InvariantCulture, $"#line {1 + source.AsSpan(0, place).Count('\n')}\n");
        }
        return text.Append(source, place, source.Length - place).ToString();
    }

    private string Switched(string path, SourceChange change)
    {
        var number = catalogue.Bugs.ToList().FindIndex(bug => bug.Name == change.Owner);
        if (number < 0) return change.Text;
        var isInClient = path.Split('/') is ["src", var project, ..] && ClientProjects.Contains(project);
        return Switch().Replace(change.Text, isInClient
            ? string.Create(CultureInfo.InvariantCulture, $"({Delegate}?.Invoke({number}) == true)")
            : string.Create(CultureInfo.InvariantCulture, $"{Class}.Has({number})"));
    }

    [GeneratedRegex($@"\b{SourceEdit.Switch}\b")]
    private static partial Regex Switch();
}
