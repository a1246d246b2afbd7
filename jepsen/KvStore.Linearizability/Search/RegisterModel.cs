namespace KvStore.Linearizability.Search;

/// <summary>The model of a single key that no transaction uses. The state is the id of the key's value.</summary>
internal sealed class RegisterModel : IModel
{
    private readonly CompiledOperation[] _operations;
    private readonly ValueTable _values;

    /// <summary>
    /// The values that a completed operation, or a compare-and-swap of unknown outcome, expects to find. The set is
    /// null if values are also observed indirectly: through a compare-and-swap mismatch, an append, or a delete that
    /// reports whether the key existed.
    /// </summary>
    private readonly HashSet<int>? _needed = [];

    public RegisterModel(ComponentPlan plan, MemoryAccount memory)
    {
        _values = new ValueTable(memory);
        _operations = new CompiledOperation[plan.Operations.Length];
        var (appends, reads) = (0, 0);
        for (var i = 0; i < _operations.Length; i++)
        {
            var operation = _operations[i] = CompiledOperation.From(plan.Operations[i], slot: 0, _values);
            if (operation.Kind is CompiledKind.Append) appends++;
            if (operation.Kind is CompiledKind.Get) reads++;
            if (operation.Kind is CompiledKind.Append or CompiledKind.Mismatched or CompiledKind.Existed
                or CompiledKind.Missing)
                _needed = null;
            else if (operation.Kind is CompiledKind.Get) _needed?.Add(operation.A);
            else if (operation.Kind is CompiledKind.Swapped or CompiledKind.PerhapsSwapped) _needed?.Add(operation.B);
        }
        if (appends > 0) _values.PrepareAppends();
        IsList = appends > 0 && appends + reads == _operations.Length;
    }

    /// <summary>
    /// Whether the key has only appends and reads. Every read must then be a prefix of the longest read.
    /// </summary>
    public bool IsList { get; }

    /// <summary>
    /// For a key with only appends and reads, makes the model reject states that cannot lead to the longest read. Only
    /// the <paramref name="goal"/> operations with the earliest return times are considered, because the search must
    /// linearize only those.
    /// </summary>
    public void PruneForGoal(ComponentPlan plan, int goal)
    {
        Invariant.That(IsList);
        var (longest, length) = (ValueTable.Absent, -1);
        for (var rank = 0; rank < goal; rank++)
        {
            var operation = _operations[plan.ByReturn[rank]];
            if (operation.Kind is not CompiledKind.Get || _values.ValueOf(operation.A).Text.Length <= length) continue;
            (longest, length) = (operation.A, _values.ValueOf(operation.A).Text.Length);
        }
        _values.GrowTo(longest);
    }

    public bool TryStep(int state, int operation, out int next) =>
        _operations[operation].TryStep(_values, state, out next);

    public bool IsReadOnly(int operation) => _operations[operation].IsReadOnly;

    public bool IsBlindWrite(int operation) => _operations[operation].IsBlindWrite;

    public bool IsUseless(int operation) => _needed is not null && !_needed.Contains(_operations[operation].A);

    public bool AreAlike(int left, int right) => _operations[left] == _operations[right];

    public int AlikeHash(int operation) => _operations[operation].GetHashCode();

    public string Describe(int state) => _values.ValueOf(state).ToString();
}
