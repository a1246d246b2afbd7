namespace KvStore.Client.Internal.Edits;

/// <summary>
/// Checks that the elements that are missing after an edit were removed, and not changed into the added ones.
/// </summary>
internal sealed class RemovalCheck
{
    private readonly ElementMatching _matching;
    /// <summary>The new elements by position.</summary>
    private readonly Dictionary<int, ElementProfile> _added;
    /// <summary>The elements that are no retained objects, by position.</summary>
    private readonly Dictionary<int, ElementProfile> _copies;
    private readonly bool _hasShiftedCopies;
    private readonly HashSet<string> _keys;
    private readonly bool _haveIds;
    private readonly HashSet<int> _gaps;
    private readonly HashSet<(int Gap, string Value)> _gapValues;
    private readonly HashSet<(int? Gap, string Values)> _contents;
    /// <summary>A value that a remaining element has as well is no evidence.</summary>
    private readonly HashSet<string> _common;
    private readonly HashSet<string> _newValues;

    public RemovalCheck(ElementMatching matching)
    {
        var (added, copies) = (matching.FindAdded(), matching.UntracedNew);
        _matching = matching;
        _added = added.ToDictionary(each => each.Position);
        _copies = copies.ToDictionary(each => each.Position);
        _hasShiftedCopies =
            copies.Any(each => matching.Anchors.TryGetValue(each, out var source) && source.Position != each.Position);

        _keys = [.. added.Select(each => each.Key).Where(key => key.Length > 0)];
        _haveIds = added.All(each => each.HasId);
        _gaps = [.. added.Select(each => matching.Gaps[each])];
        _gapValues = [.. added.SelectMany(ValuesInGap)];
        _contents = [.. added.Select(ContentOf)];

        _common = [.. matching.Sources.Values.SelectMany(each => each.Values)];
        _newValues = [.. added.SelectMany(each => each.Values).Except(_common)];
    }

    public IEnumerable<ElementProfile> FindPossiblyChanged() => _matching.FindGone().Where(MayContinue);

    private bool MayContinue(ElementProfile old)
    {
        if (old.Node.IsReused) return false;
        if (_matching.Renumbered.Contains(old) || _keys.Contains(old.Key)) return true;
        if (_added.Count == 0) return false;

        if (old.HasId && _haveIds) return MayHaveNewId(old);
        return SharesEvidence(old) || MayHaveLeftNoEvidence(old);
    }

    /// <summary>Another id marks a new element, unless nothing else differs.</summary>
    private bool MayHaveNewId(ElementProfile old) =>
        _contents.Contains(ContentOf(old)) && _newValues.Overlaps(old.Significant);

    /// <summary>
    /// A new element often repeats a single value, such as a status, so that value counts only in the same gap.
    /// </summary>
    private (int? Gap, string Values) ContentOf(ElementProfile element) =>
        (element.IsAnonymous ? _matching.Gaps[element] : null, ElementProfile.Join(element.Values));

    private bool SharesEvidence(ElementProfile old)
    {
        var successor = _copies.GetValueOrDefault(old.Position)?.Values ?? [];
        return _newValues.Overlaps(old.Significant)
            || old.Significant.Any(value => successor.Contains(value) && !_common.Contains(value))
            || _gapValues.Overlaps(ValuesInGap(old));
    }

    /// <summary>Whether the edit may have changed every value of the element.</summary>
    private bool MayHaveLeftNoEvidence(ElementProfile old)
    {
        var isReplaced = _added.ContainsKey(old.Position) && !_matching.HasShrunk;
        var mayHaveStayed = _gaps.Contains(_matching.Gaps[old]) || _hasShiftedCopies;
        return isReplaced || old.Labels.Count == 0 || (old.IsAnonymous && mayHaveStayed);
    }

    private IEnumerable<(int Gap, string Value)> ValuesInGap(ElementProfile element) =>
        element.Values.Select(value => (_matching.Gaps[element], value));
}
