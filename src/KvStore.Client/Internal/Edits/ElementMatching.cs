using System.Text.Json;

namespace KvStore.Client.Internal.Edits;

/// <summary>
/// Pairs the elements of an array before an edit with those after it. docs/guide/records.md has the rules.
/// </summary>
internal sealed class ElementMatching
{
    private readonly ModelNode[] _old;
    private readonly ModelNode[] _current;

    /// <param name="hasMoved">Whether an old element has reappeared elsewhere, and so is not the new one.</param>
    /// <exception cref="UnclearElementException">Equal elements differ in their undeclared members.</exception>
    public ElementMatching(ModelNode[] old, ModelNode[] current, Func<ModelNode, ModelNode, bool> hasMoved)
    {
        _old = old;
        _current = current;

        MatchObjects();
        MatchUnchangedPositions();
        MatchIds();
        MatchValues();
        MatchOnlyChange(hasMoved);

        DropContradictedIds();
        DropShiftedValues();
    }

    /// <summary>The old element for each new one.</summary>
    public Dictionary<ModelNode, ModelNode> Sources { get; } = [];

    public ModelNode[] FindGone() => [.. _old.Except(Sources.Values)];

    public ModelNode[] FindAdded() =>
        Array.FindAll(_current, item => item.Origin is null && !Sources.ContainsKey(item));

    private static Dictionary<string, ModelNode> ByUniqueId(ModelNode[] elements) => elements
        .Where(element => element.Id is not null).GroupBy(element => element.Id!)
        .Where(holders => holders.Count() == 1).ToDictionary(holders => holders.Key, holders => holders.Single());

    /// <summary>Whether an element has another id, or has several members of which none is unchanged.</summary>
    private static bool MayBeReplaced(ModelNode old, ModelNode successor)
    {
        if (old.Id is not null && successor.Id is not null) return old.Id != successor.Id;

        var members = old.Members.Values.Where(member => member.Kind != JsonValueKind.Null).ToList();
        return members.Count > 1
            && members.TrueForAll(member => member.Text != successor.Members.GetValueOrDefault(member.Name)?.Text);
    }

    private void MatchObjects()
    {
        var own = _old.ToHashSet();
        foreach (var item in _current)
            if (item.Origin is { } origin && own.Contains(origin)) Sources[item] = origin;
    }

    /// <summary>If only one position has changed, equal elements cannot have taken each other's places.</summary>
    private void MatchUnchangedPositions()
    {
        if (_old.Length != _current.Length) return;

        var unchanged = _old.Zip(_current).Where(pair => IsUnchanged(pair.First, pair.Second)).ToList();
        if (unchanged.Count < _old.Length - 1) return;
        foreach (var (source, item) in unchanged) Sources[item] = source;

        static bool IsUnchanged(ModelNode source, ModelNode item) =>
            item.Origin is null ? !source.IsReused && source.Text == item.Text : item.Origin == source;
    }

    private void MatchIds()
    {
        var olds = ByUniqueId(_old);
        var gone = FindGone().ToHashSet();
        var added = FindAdded().ToHashSet();

        foreach (var (id, item) in ByUniqueId(_current))
            if (added.Contains(item) && olds.TryGetValue(id, out var source) && gone.Contains(source))
                Sources[item] = source;
    }

    private void MatchValues()
    {
        var copies = FindAdded().ToLookup(item => item.Text);
        var groups = FindGone().GroupBy(source => source.Text).Where(twins => copies.Contains(twins.Key)).ToList();
        foreach (var twins in groups)
            foreach (var (source, item) in twins.Zip(copies[twins.Key])) Sources[item] = source;

        // The JSON cannot show which of several equal elements was added, removed or moved.
        int[] order = [.. _current.Where(Sources.ContainsKey).Select(item => Sources[item].Position)];
        var isReordered = !order.SequenceEqual(order.Order());
        foreach (var twins in groups.Where(twins => isReordered || twins.Count() != copies[twins.Key].Count()))
        {
            if (twins.DistinctBy(twin => twin.Stored.GetRawText()).Count() == 1) continue;
            foreach (var twin in twins) twin.RequireDeclared();
        }
    }

    private void MatchOnlyChange(Func<ModelNode, ModelNode, bool> hasMoved)
    {
        if (_old.Length != _current.Length || FindGone() is not [var source] || FindAdded() is not [var item]) return;

        var isInPlace = source.Position == item.Position && !source.IsReused;
        if (isInPlace && !MayBeReplaced(source, item) && !hasMoved(source, item)) Sources[item] = source;
    }

    /// <summary>An edit that passes the content of one id to another may have renumbered copies.</summary>
    private void DropContradictedIds()
    {
        var changed = Sources.Where(pair => pair.Key.Origin is null && pair.Key.Content != pair.Value.Content).ToList();
        var vacated = FindGone().Where(source => !source.IsReused).Concat(changed.Select(pair => pair.Value));
        var arrived = FindAdded().Concat(changed.Select(pair => pair.Key));
        var oldContents = vacated.Select(source => source.Content).ToHashSet();
        var newContents = arrived.Select(item => item.Content).ToHashSet();

        foreach (var (item, source) in changed)
            if (oldContents.Contains(item.Content) || newContents.Contains(source.Content)) Sources.Remove(item);
    }

    /// <summary>Among changes in place, a copy can get the former value of another element by chance.</summary>
    private void DropShiftedValues()
    {
        if (_old.Length != _current.Length || FindAdded() is []) return;

        foreach (var (item, source) in Sources.ToList())
            if (item is { Origin: null, Id: null } && item.Position != source.Position) Sources.Remove(item);
    }
}
