namespace KvStore.Metamorphic.Clients;

/// <summary>
/// Replaces numbers that differ between the two runs, such as revisions and lease ids, with labels that name the step
/// in which each number first appeared. If a number changes or is reused in only one run, the labels differ and the
/// comparison fails.
/// </summary>
internal sealed class Labels
{
    private readonly Dictionary<(string Scope, ulong Number), string> _labels = [];
    private readonly Dictionary<string, ulong> _highest = [];
    private readonly Dictionary<(string Scope, int Step), int> _counts = [];

    public string Learn(string scope, ulong number, int step)
    {
        if (_labels.TryGetValue((scope, number), out var known)) return known;
        var count = _counts[(scope, step)] = _counts.GetValueOrDefault((scope, step)) + 1;
        return _labels[(scope, number)] = count == 1 ? $"@{step}" : $"@{step}.{count}";
    }

    public string? Find(string scope, ulong number) => _labels.GetValueOrDefault((scope, number));

    /// <summary>
    /// Discards the labels, because a restore assigns new revisions and ids. The highest number of each scope is kept,
    /// so that <c>RequireGrowth</c> still checks that the new numbers are higher.
    /// </summary>
    public void Forget() => _labels.Clear();

    public void RequireGrowth(string scope, ulong number)
    {
        if (_highest.GetValueOrDefault(scope) is var highest && number <= highest)
            throw new ViolationException($"{scope} went from {highest} to {number}, but it must grow");
        _highest[scope] = number;
    }
}
