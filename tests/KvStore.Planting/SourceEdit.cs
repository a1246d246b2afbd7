namespace KvStore.Planting;

/// <summary>
/// One change that a bug makes. Its context lines and removed lines must occur exactly once in the file. Matching
/// ignores white space and line breaks, so reformatting the source does not break an edit.
/// </summary>
/// <param name="Owner">The bug's name, or the catalogue file for an edit that belongs to no bug.</param>
/// <param name="File">A suffix of the file's path. The file name is enough if it is unique.</param>
public sealed record SourceEdit(string Owner, string File, IReadOnlyList<EditLine> Lines)
{
    /// <summary>The placeholder that an edit uses for the condition "this bug is enabled".</summary>
    public const string Switch = "PLANTED";

    /// <exception cref="EditException">The text is missing, or occurs more than once.</exception>
    public IEnumerable<SourceChange> In(FoldedText source)
    {
        var there = Lines.Where(line => line.Mark != EditLine.Added).Select(line => line.Text);
        var wanted = FoldedText.Fold(string.Concat(there));
        if (wanted.Length == 0) throw new EditException($"{Owner}: an edit of {File} does not say where");
        var place = source.Find(wanted) switch
        {
            [var only] => only,
            [] => throw new EditException($"{Owner}: {File} does not have the text '{wanted}'"),
            var several => throw new EditException($"{Owner}: {File} has the text '{wanted}' {several.Count} times"),
        };
        return Changes(source, place);
    }

    private List<SourceChange> Changes(FoldedText source, int place)
    {
        List<SourceChange> changes = [];
        for (var i = 0; i < Lines.Count; i++)
        {
            var (mark, text) = Lines[i];
            var end = place + (mark == EditLine.Added ? 0 : FoldedText.Fold(text).Length);
            if (mark == EditLine.Removed)
                changes.Add(new SourceChange(Owner, source.StartOf(place), source.EndOf(end - 1), ""));
            if (mark == EditLine.Added)
            {
                var added = Lines.Skip(i).TakeWhile(line => line.Mark == EditLine.Added).ToList();
                i += added.Count - 1;
                // If the added lines end the edit, insert them directly after the preceding source text. Otherwise,
                // insert them directly before the source text that follows them.
                var at = i == Lines.Count - 1 ? source.EndOf(place - 1) : source.StartOf(place);
                changes.Add(
                    new SourceChange(Owner, at, at, $"\n{string.Concat(added.Select(line => $"{line.Text}\n"))}"));
            }
            place = end;
        }
        return changes;
    }
}
