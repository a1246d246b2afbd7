namespace KvStore.Client.Transactions;

/// <summary>The property of a key that a condition tests. Its methods supply the comparison and the target.</summary>
public sealed class KvComparand<T>
{
    /// <summary>The numeric values match those of <c>kvstore.v1.CompareRelation</c>.</summary>
    internal enum Relation
    {
        Equal,
        NotEqual,
        Less,
        Greater,
        LessOrEqual,
        GreaterOrEqual,
    }

    private readonly Func<Relation, T, KvCompare> _build;

    internal KvComparand(Func<Relation, T, KvCompare> build) => _build = build;

    /// <summary>Requires the property to equal the target.</summary>
    public KvCompare EqualTo(T target) => _build(Relation.Equal, target);

    /// <summary>Requires the property to differ from the target.</summary>
    public KvCompare NotEqualTo(T target) => _build(Relation.NotEqual, target);

    /// <summary>Requires the property to be less than the target.</summary>
    public KvCompare LessThan(T target) => _build(Relation.Less, target);

    /// <summary>Requires the property to be greater than the target.</summary>
    public KvCompare GreaterThan(T target) => _build(Relation.Greater, target);

    /// <summary>Requires the property to be less than or equal to the target.</summary>
    public KvCompare AtMost(T target) => _build(Relation.LessOrEqual, target);

    /// <summary>Requires the property to be greater than or equal to the target.</summary>
    public KvCompare AtLeast(T target) => _build(Relation.GreaterOrEqual, target);
}
