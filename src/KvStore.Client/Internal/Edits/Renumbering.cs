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
    /// keys do. Both dictionaries have the old element for each new one. If all ids keep their positions, the edit is a
    /// change in place.
    /// </summary>
    public static Dictionary<ElementProfile, ElementProfile> Find(ElementProfile[] old, ElementProfile[] current,
        Dictionary<ElementProfile, ElementProfile> pairs)
    {
        var keepsIds = old.Zip(current).All(pair => pair.First.Id == pair.Second.Id);
        if (keepsIds && old.Length == current.Length) return [];

        var shared = new Dictionary<ElementProfile, int>();
        foreach (var (item, source) in pairs) shared[item] = shared[source] = source.CountShared(item);
        var news = current.ToLookup(each => each.Name);
        var closesGap = keepsIds && current.Length < old.Length;
        var isPermutation = pairs.Count == old.Length && pairs.Count == current.Length;

        var renumbered = new Dictionary<ElementProfile, ElementProfile>();
        foreach (var namesakes in old.GroupBy(each => each.Name))
        {
            if (namesakes.Count() != 1 || news[namesakes.Key].Count() != 1) continue;
            var (source, item) = (namesakes.Single(), news[namesakes.Key].Single());

            var byId = Math.Max(shared.GetValueOrDefault(item, -1), shared.GetValueOrDefault(source, -1));
            var byName = source.CountShared(item);
            // A rank or a single status often passes from one element to the next, so the ids must confirm it.
            var isTelling = closesGap || (source.Labels.Count > 0 && (byName > 1 || isPermutation));
            if (isTelling && source.HasOtherId(item) && byId >= 0 && byId < byName) renumbered[item] = source;
        }
        return renumbered;
    }
}
