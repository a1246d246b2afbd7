namespace KvStore.Client.Internal.Edits;

/// <summary>Checks the pairs of array elements that rest on their position against all other possible pairs.</summary>
internal sealed class RivalCheck
{
    /// <summary>A value that more changed elements have points to none of them. This keeps the search linear.</summary>
    private const int HoldersMax = 16;

    private readonly ElementMatching _matching;
    private readonly ElementProfile[] _changed;
    private readonly HashSet<string> _names;
    /// <summary>The resemblance of each such pair, under both of its elements.</summary>
    private readonly Dictionary<ElementProfile, (int Labels, int Values)> _fits = [];
    private readonly ILookup<string, ElementProfile> _holders;

    public RivalCheck(ElementMatching matching)
    {
        _matching = matching;
        _changed = [.. matching.UntracedNew.Except(matching.Anchors.Keys)];
        _names = [.. _changed.SelectMany(each => each.Names)];
        foreach (var item in _changed)
            if (matching.Sources.TryGetValue(item, out var old)) _fits[item] = _fits[old] = old.Resemblance(item);

        _holders = matching.UntracedOld.Except(matching.Anchors.Values).Where(each => !each.Node.IsReused)
            .SelectMany(holder => holder.Values, (holder, value) => (holder, value))
            .ToLookup(each => each.value, each => each.holder);
    }

    /// <summary>Returns the old elements for which another pairing is at least as plausible.</summary>
    public IEnumerable<ElementProfile> FindContested()
    {
        foreach (var item in _changed)
        {
            var rivals = item.Values.Select(value => _holders[value]).Where(holders => holders.Count() <= HoldersMax)
                .SelectMany(holders => holders).Distinct().Where(rival => rival.Position != item.Position);

            foreach (var rival in rivals.Where(rival => FitsBetter(rival, item) || PassesOnName(rival, item)))
            {
                yield return rival;
                if (_matching.Sources.TryGetValue(item, out var source)) yield return source;
            }
        }
    }

    private bool FitsBetter(ElementProfile rival, ElementProfile item)
    {
        var isRivalPaired = _fits.TryGetValue(rival, out var rivalFit);
        var isItemPaired = _fits.TryGetValue(item, out var itemFit);
        if (!isRivalPaired && !isItemPaired) return false;

        // After the same anchor, an insertion or a removal may have shifted the element, so a tie is enough.
        var mayHaveShifted = isRivalPaired != isItemPaired && _matching.Gaps[rival] == _matching.Gaps[item];
        var advantage = rival.Resemblance(item).CompareTo(rivalFit.CompareTo(itemFit) > 0 ? rivalFit : itemFit);
        return advantage > 0 || (mayHaveShifted && advantage == 0);
    }

    /// <summary>Whether an element has taken the name of a rival, and another element has taken its own.</summary>
    private bool PassesOnName(ElementProfile rival, ElementProfile item)
    {
        if (_matching.Sources.GetValueOrDefault(item)?.Name is not { } passed) return false;

        var areUnique = _matching.IsUnique(rival.Name) && _matching.IsUnique(passed);
        return areUnique && item.Names.Contains(rival.Name) && !item.Names.Contains(passed) && _names.Contains(passed);
    }
}
