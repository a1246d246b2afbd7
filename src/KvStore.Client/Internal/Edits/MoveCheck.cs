namespace KvStore.Client.Internal.Edits;

/// <summary>
/// Refuses an edit that may have moved a copy of an element, which would leave the undeclared members behind.
/// </summary>
internal sealed class MoveCheck(Func<ModelNode, ElementProfile> profileOf)
{
    private readonly List<ElementProfile> _removed = [];
    /// <summary>The elements that only their position has paired with a successor.</summary>
    private readonly List<ElementProfile> _renamed = [];
    private readonly List<ModelNode> _added = [];

    public void NoteAdded(ModelNode node)
    {
        if (node.Members.Count > 0) _added.Add(node);
    }

    public void NoteArray(ElementMatching matching)
    {
        _removed.AddRange(matching.FindGone().Where(old => !old.Node.IsReused));

        foreach (var (item, old) in matching.Sources)
        {
            if (matching.Anchors.ContainsKey(item) || old.IsAnonymous || item.Names.Contains(old.Name)) continue;
            _renamed.Add(old);
            _added.Add(item.Node);
        }
    }

    /// <exception cref="UnclearElementException">An element with undeclared members reappears elsewhere.</exception>
    public void Check(ModelNode before)
    {
        if (_added.Count == 0 || _removed.Count + _renamed.Count == 0) return;

        ElementProfile[] originals = [.. before.Walk().Where(node => node.Members.Count > 0).Select(profileOf)];
        var (keys, shapes) = (originals.ToLookup(each => each.Key), originals.ToLookup(ShapeAndName));
        ElementProfile[] added = [.. _added.Select(profileOf)];
        var addedKeys = added.Select(each => each.Key).ToHashSet();
        var (addedLabels, addedShapes) = (added.Select(Label).ToHashSet(), added.Select(ShapeAndName).ToHashSet());

        foreach (var old in _removed.Concat(_renamed))
        {
            var hasMovedId = old.HasId && keys[old.Key].Count() == 1 && addedKeys.Contains(old.Key);
            if (hasMovedId || addedLabels.Contains(Label(old))) old.Node.RequireDeclared();
        }
        foreach (var old in _removed.Where(each => each.Labels.Count > 0))
        {
            var shape = ShapeAndName(old);
            if (shapes[shape].Count() == 1 && addedShapes.Contains(shape)) old.Node.RequireDeclared();
        }
    }

    /// <summary>Each array may number its own elements, so an id counts together with the name.</summary>
    private static string Label(ElementProfile profile) =>
        profile.HasId ? $"{profile.Key},{profile.Name}" : profile.Key.Length > 0 ? profile.Key : profile.Node.Text;

    private static string ShapeAndName(ElementProfile profile) =>
        string.Join('\0', profile.Node.Members.Keys.Order(StringComparer.Ordinal).Append(profile.Name));
}
