namespace KvStore.Client.Internal.Edits;

/// <summary>
/// Finds the elements of an edited array whose fate the JSON leaves open, because two different edits explain it.
/// </summary>
internal static class Ambiguity
{
    /// <summary>An element is also unclear if it could be mistaken for an unclear one.</summary>
    public static HashSet<ElementProfile> FindUnclear(ElementMatching matching)
    {
        var contested = new RivalCheck(matching).FindContested();
        var possiblyChanged = new RemovalCheck(matching).FindPossiblyChanged();

        var keys = contested.Concat(possiblyChanged).Select(each => each.Key).ToHashSet();
        return [.. matching.UntracedOld.Where(each => keys.Contains(each.Key)), .. FindConfusedTwins(matching)];
    }

    /// <summary>The JSON cannot show which of several equal elements was added, removed or moved.</summary>
    private static IEnumerable<ElementProfile> FindConfusedTwins(ElementMatching matching)
    {
        int[] kept = [.. matching.Sources.OrderBy(pair => pair.Key.Position).Select(pair => pair.Value.Position)];
        var isReordered = !kept.SequenceEqual(kept.Order());
        var continued = matching.Sources.Values.ToHashSet();
        var news = matching.UntracedNew.ToLookup(each => each.Node.Text);

        return matching.UntracedOld.GroupBy(each => each.Node.Text).Where(AreConfused).SelectMany(twins => twins);

        bool AreConfused(IGrouping<string, ElementProfile> twins)
        {
            var (count, copies) = (twins.Count(), news[twins.Key].Count());
            var remaining = twins.Count(continued.Contains);
            var allStay = matching.IsInPlace && remaining == count && (matching.HasSameLength || copies >= count);
            if (allStay || remaining == 0) return false;

            var mayBeConfused = count > 1 && (copies < count || isReordered);
            return copies > count
                || (mayBeConfused && twins.DistinctBy(each => each.Node.Stored.GetRawText()).Count() > 1);
        }
    }
}
