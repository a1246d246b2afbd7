using System.Text.Json;

namespace KvStore.Client.Internal.Edits;

/// <summary>
/// Pairs the elements of an array before an edit with those after it, from the strongest evidence to the weakest.
/// docs/guide/records.md has the rules.
/// </summary>
internal sealed class ElementMatching
{
    /// <summary>The number of old elements that have each value or name.</summary>
    private readonly Dictionary<string, int> _holders = [];

    public ElementMatching(ElementProfile[] old, ElementProfile[] current)
    {
        Old = old;
        Current = current;
        foreach (var value in old.SelectMany(each => each.Values.Union([each.Name])))
            _holders[value] = _holders.GetValueOrDefault(value) + 1;

        MatchObjects();
        UntracedOld = FindGone();
        UntracedNew = FindAdded();

        MatchRenumberedInPlace();
        Renumbered = MatchKeys();
        MatchEquals();

        Anchors = new(Sources);
        IsInPlace = !HasShrunk && Sources.All(pair => pair.Key.Position == pair.Value.Position);
        FindGaps();
        MatchPositions();
    }

    public ElementProfile[] Old { get; }

    public ElementProfile[] Current { get; }

    /// <summary>The old element for each new one.</summary>
    public Dictionary<ElementProfile, ElementProfile> Sources { get; } = [];

    /// <summary>The pairs that do not rest on their position.</summary>
    public Dictionary<ElementProfile, ElementProfile> Anchors { get; }

    /// <summary>The old elements that the identity of the objects has not decided.</summary>
    public ElementProfile[] UntracedOld { get; }

    /// <summary>The new elements that the identity of the objects has not decided.</summary>
    public ElementProfile[] UntracedNew { get; }

    /// <summary>The old elements whose ids and other values point to different elements.</summary>
    public HashSet<ElementProfile> Renumbered { get; }

    /// <summary>Two elements with the same gap follow the same anchor.</summary>
    public Dictionary<ElementProfile, int> Gaps { get; } = [];

    /// <summary>Whether the edit may have done nothing but change and append elements.</summary>
    public bool IsInPlace { get; }

    public bool HasShrunk => Current.Length < Old.Length;

    public bool HasSameLength => Current.Length == Old.Length;

    public ElementProfile[] FindGone() => [.. Old.Except(Sources.Values)];

    public ElementProfile[] FindAdded() =>
        Array.FindAll(Current, each => !Sources.ContainsKey(each) && each.Node.Origin is null);

    /// <summary>Whether exactly one old element has the value or the name.</summary>
    public bool IsUnique(string value) => _holders.GetValueOrDefault(value) == 1;

    private void MatchObjects()
    {
        var profiles = Old.ToDictionary(each => each.Node);
        foreach (var item in Current)
            if (item.Node.Origin is { } origin && profiles.TryGetValue(origin, out var source)) Sources[item] = source;
    }

    private void MatchRenumberedInPlace()
    {
        var freePlaces = UntracedOld.Select(each => each.Position);
        if (freePlaces.SequenceEqual(UntracedNew.Select(each => each.Position)) && Renumbering.IsInPlace(Old, Current))
            MatchInOrder(UntracedOld, UntracedNew);
    }

    private HashSet<ElementProfile> MatchKeys()
    {
        var olds = FindGone().ToLookup(each => each.Key);
        var pairs = FindAdded().GroupBy(each => each.Key)
            .Where(items => items.Key.Length > 0 && items.Count() == 1 && olds[items.Key].Count() == 1)
            .ToDictionary(items => items.Single(), items => olds[items.Key].Single());

        var renumbered = Renumbering.Find(Old, Current, pairs);
        var sources = renumbered.Values.ToHashSet();
        foreach (var (item, source) in pairs)
        {
            var isContradicted = renumbered.ContainsKey(item) || sources.Contains(source);
            if (!isContradicted && (source.HasId || KeepsFirstMember(source.Node, item.Node))) Sources[item] = source;
        }
        return sources;
    }

    private void MatchEquals()
    {
        var news = FindAdded().ToLookup(each => each.Node.Text);

        foreach (var twins in FindGone().GroupBy(each => each.Node.Text))
        {
            var copies = news[twins.Key];
            // If the number of equal elements has changed, those that stayed in their positions come first.
            HashSet<int> staying = twins.Count() == copies.Count()
                ? [] : [.. twins.Select(each => each.Position).Intersect(copies.Select(each => each.Position))];
            MatchInOrder(twins.OrderByDescending(each => staying.Contains(each.Position)),
                copies.OrderByDescending(each => staying.Contains(each.Position)));
        }
    }

    private void MatchInOrder(IEnumerable<ElementProfile> sources, IEnumerable<ElementProfile> items)
    {
        foreach (var (source, item) in sources.Zip(items)) Sources[item] = source;
    }

    private void FindGaps()
    {
        var anchored = Anchors.Values.ToHashSet();
        var gap = -1;
        foreach (var each in Old) Gaps[each] = gap = anchored.Contains(each) ? each.Position : gap;

        gap = -1;
        foreach (var each in Current) Gaps[each] = gap = Anchors.GetValueOrDefault(each)?.Position ?? gap;
    }

    private void MatchPositions()
    {
        var added = FindAdded().ToDictionary(each => each.Position);
        foreach (var source in FindGone())
            if (added.TryGetValue(source.Position, out var item) && IsChangedCopy(source, item)) Sources[item] = source;
    }

    private bool IsChangedCopy(ElementProfile old, ElementProfile item)
    {
        var keepsOwnName = item.Names.Contains(old.Name) && IsUnique(old.Name);
        if (old.HasOtherId(item))
            return !HasShrunk && (keepsOwnName || (IsInPlace && old.Values.SetEquals(item.Values)));
        if (keepsOwnName || old.Node.IsReused || HasShrunk) return keepsOwnName;

        if (!IsInPlace) return old.Significant.Any(value => item.Values.Contains(value) && IsUnique(value));
        var hasOnlyPosition = old.IsAnonymous && item.IsAnonymous && HasSameLength;
        return hasOnlyPosition || old.Values.Overlaps(item.Values);
    }

    /// <summary>A number in the first place, such as that of a line, may be the true identity.</summary>
    private static bool KeepsFirstMember(ModelNode old, ModelNode item)
    {
        var first = old.Children.First(member => member.Kind != JsonValueKind.Null);
        return first.IsContainer || first.Text == item.Members.GetValueOrDefault(first.Name)?.Text;
    }
}
