namespace KvStore.Client.Internal.Edits;

/// <summary>
/// Refuses an edit that may have moved a copy of an element, which would leave the undeclared members behind.
/// </summary>
internal sealed class MoveCheck(Func<ModelNode, ElementProfile> profileOf)
{
    /// <summary>The removed elements, and those that only their position has paired with a successor.</summary>
    private readonly List<ElementProfile> _missing = [];
    private readonly List<ModelNode> _added = [];
    /// <summary>
    /// Whether an object has left its array. A copy with a missing element's name may then have moved too.
    /// </summary>
    private bool _hasMovedObjects;

    public void NoteAdded(ModelNode node)
    {
        if (node.Members.Count > 0) _added.Add(node);
    }

    public void NoteArray(ElementMatching matching)
    {
        var gone = matching.FindGone();
        _missing.AddRange(gone.Where(old => !old.Node.IsReused));
        _hasMovedObjects |= gone.Any(old => old.Node.IsReused);

        foreach (var (item, old) in matching.Sources)
        {
            if (matching.Anchors.ContainsKey(item) || old.IsAnonymous || item.Names.Contains(old.Name)) continue;
            _missing.Add(old);
            _added.Add(item.Node);
        }
    }

    /// <exception cref="UnclearElementException">An element with undeclared members reappears elsewhere.</exception>
    public void Check(ModelNode before)
    {
        if (_added.Count == 0 || _missing.Count == 0) return;

        var keys = before.Walk().Where(node => node.Members.Count > 0).ToLookup(node => profileOf(node).Key);
        ElementProfile[] added = [.. _added.Select(profileOf)];
        var addedKeys = added.Select(each => each.Key).ToHashSet();
        var addedLabels = added.Select(Label).ToHashSet();
        HashSet<string> suspectNames = _hasMovedObjects ? [.. added.Select(each => each.Name)] : [];

        foreach (var old in _missing)
        {
            var hasMovedId = old.HasId && keys[old.Key].Count() == 1 && addedKeys.Contains(old.Key);
            if (hasMovedId || addedLabels.Contains(Label(old)) || suspectNames.Contains(old.Name))
                old.Node.RequireDeclared();
        }
    }

    /// <summary>Each array may number its own elements, so an id counts together with the name.</summary>
    private static string Label(ElementProfile profile) =>
        profile.HasId ? $"{profile.Key},{profile.Name}" : profile.Key.Length > 0 ? profile.Key : profile.Node.Text;
}
