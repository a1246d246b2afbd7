namespace KvStore.Metamorphic;

/// <summary>
/// Counts how often each command and disturbance took effect. The two runs would also agree if a command always failed,
/// so the summary lists everything that never succeeded.
/// </summary>
internal sealed class Coverage
{
    private readonly SortedDictionary<string, int> _succeeded = new(StringComparer.Ordinal);
    private int _compared;
    private int _excused;

    public void Count(string name, bool succeeded) =>
        _succeeded[name] = _succeeded.GetValueOrDefault(name) + (succeeded ? 1 : 0);

    public void Count(Outcome outcome)
    {
        Count(outcome.Command, !outcome.IsError);
        if (outcome.IsExcused) _excused++;
        else _compared++;
    }

    public void WriteTo(TextWriter output)
    {
        output.WriteLine($"succeeded: {string.Join(", ", _succeeded.Select(pair => $"{pair.Key} {pair.Value}"))}");
        var never = _succeeded.Where(pair => pair.Value == 0).Select(pair => pair.Key).DefaultIfEmpty("none");
        output.WriteLine($"never succeeded: {string.Join(", ", never)}");
        output.WriteLine($"{_compared} results compared, {_excused} excused after a merge or a restore");
    }
}
