namespace KvStore.Client.Internal.Edits;

/// <summary>Detects that an edit has given the id of one array element to another.</summary>
internal static class Renumbering
{
    /// <summary>Whether only ids have changed, and no rearrangement explains that as well.</summary>
    public static bool IsInPlace(ElementProfile[] old, ElementProfile[] current)
    {
        if (old.Length != current.Length || old.Any(each => !each.Values.SetEquals(current[each.Position].Values)))
            return false;

        var hasNewIds = !old.Select(each => each.Id).ToHashSet().SetEquals(current.Select(each => each.Id));
        return hasNewIds && old.Any(each => !each.Values.SetEquals(old[0].Values));
    }

    /// <summary>
    /// Returns the pairs with one name and two ids that share more values than the <paramref name="pairs"/> of equal
    /// keys do. Both dictionaries have the old element for each new one.
    /// </summary>
    public static Dictionary<ElementProfile, ElementProfile> Find(ElementProfile[] old, ElementProfile[] current,
        Dictionary<ElementProfile, ElementProfile> pairs)
    {
        var shared = new Dictionary<ElementProfile, int>();
        foreach (var (item, source) in pairs) shared[item] = shared[source] = source.CountShared(item);
        var news = current.ToLookup(each => each.Name);
        var keepsIds = old.Zip(current).All(pair => pair.First.Id == pair.Second.Id);

        var renumbered = new Dictionary<ElementProfile, ElementProfile>();
        foreach (var namesakes in old.GroupBy(each => each.Name))
        {
            if (namesakes.Count() != 1 || news[namesakes.Key].Count() != 1) continue;
            var (source, item) = (namesakes.Single(), news[namesakes.Key].Single());

            var byId = Math.Max(shared.GetValueOrDefault(item, -1), shared.GetValueOrDefault(source, -1));
            // Numbers often pass from one element to the next, as ranks do. They count only if ids have closed a gap.
            var isTelling = source.Labels.Count > 0 || (keepsIds && current.Length < old.Length);
            if (isTelling && source.HasOtherId(item) && byId >= 0 && byId < source.CountShared(item))
                renumbered[item] = source;
        }

        // A single value, such as a status, can pass to another element without any exchange of elements.
        var places = renumbered.Keys.Select(each => each.Position).ToHashSet();
        var isExchange = renumbered.Values.All(each => places.Contains(each.Position));
        var isSingle = renumbered.Values.All(each => each.IsAnonymous);
        return keepsIds && old.Length == current.Length && isSingle && !isExchange ? [] : renumbered;
    }
}
