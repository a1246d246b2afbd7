using System.Text.RegularExpressions;
using KvStore.Jepsen.Requests.Methods;

namespace KvStore.Jepsen.Requests;

/// <summary>Counts the calls of a run, and prints the first fault of each kind. Thread-safe.</summary>
internal sealed partial class Findings(TextWriter output)
{
    private const int KindLength = 70, TextLengthMax = 12_000;
    private readonly Lock _lock = new();
    private readonly HashSet<string> _kinds = [];

    /// <summary>The number of calls and successes of each method, and its last other result.</summary>
    public Dictionary<ApiMethod, (int Calls, int Successes, string LastError)> Methods { get; } = [];

    /// <summary>The number of refused calls around which the cluster's state was compared.</summary>
    public int RefusalsChecked { get; set; }

    public int Count => _kinds.Count;

    public void Record(ApiMethod method, Result result)
    {
        lock (_lock)
        {
            var (calls, successes, error) = Methods.GetValueOrDefault(method);
            Methods[method] = result.Outcome == Outcome.Succeeded
                ? (calls + 1, successes + 1, error) : (calls + 1, successes, result.Detail);
        }
    }

    /// <summary>Faults are of one kind if they have the same subject and begin alike, apart from numbers.</summary>
    public void Add(string subject, string fault, object? evidence = null)
    {
        var kind = Number().Replace(fault, "");
        lock (_lock)
            if (_kinds.Add(subject + kind[..Math.Min(kind.Length, KindLength)]))
                Print($"FOUND in {subject}: {fault}\n    {evidence}");
    }

    public void Print(string text) => output.WriteLine(text[..Math.Min(text.Length, TextLengthMax)]);

    [GeneratedRegex(@"\d+")]
    private static partial Regex Number();
}
