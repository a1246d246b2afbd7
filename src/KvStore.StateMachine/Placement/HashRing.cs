namespace KvStore.StateMachine.Placement;

/// <summary>
/// A consistent hash ring. Each member has <see cref="PointsPerMember"/> points, at XXH64(member, point). A key is
/// assigned to the members in clockwise order from XXH64(key, 2^64 - 1). Golden tests freeze the algorithm, because
/// every release must compute the same placement.
/// </summary>
internal sealed class HashRing
{
    /// <summary>With this many points, the members' portions of the ring differ by about 10%.</summary>
    public const int PointsPerMember = 128;
    private const ulong KeyMark = ulong.MaxValue;

    private readonly (ulong Place, ulong Member)[] _points;
    private readonly int _members;

    public HashRing(IEnumerable<ulong> members)
    {
        var distinct = members.Distinct().ToList();
        _members = distinct.Count;
        _points =
            distinct.SelectMany(
                m => Enumerable.Range(0, PointsPerMember).Select(i => (StableHash.Compute(m, (ulong)i), m))).ToArray();
        Array.Sort(_points,
            static (a, b) => a.Place != b.Place ? a.Place.CompareTo(b.Place) : a.Member.CompareTo(b.Member));
    }

    /// <summary>Returns all members in clockwise order from the key's position on the ring.</summary>
    public IReadOnlyList<ulong> Preference(ulong key)
    {
        var place = StableHash.Compute(key, KeyMark);
        var start = Array.FindIndex(_points, p => p.Place >= place);
        if (start < 0) start = 0;
        var seen = new HashSet<ulong>();
        var preference = new List<ulong>(_members);
        for (var i = 0; preference.Count < _members; i++)
        {
            var member = _points[(start + i) % _points.Length].Member;
            if (seen.Add(member)) preference.Add(member);
        }
        return preference;
    }
}
