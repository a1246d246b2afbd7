using Google.Protobuf;
using KvStore.Etcd.V3;

namespace KvStore.Grpc.Tests.Etcd;

/// <summary>The differences that one run has found, and counts of what it has compared.</summary>
internal sealed class Findings(int seed)
{
    private const int ReportedMax = 12, TextLengthMax = 1_500;

    private readonly List<string> _differences = [];

    public int Step { get; set; }

    public int Events { get; private set; }

    /// <summary>The texts of all errors that both servers have returned.</summary>
    public SortedSet<string> Errors { get; } = new(StringComparer.Ordinal);

    public void Compare(IMessage request, Outcome expected, Outcome actual)
    {
        if (expected != actual) Add(request, expected, actual);
        else if (expected.Response is null) Errors.Add(expected.Error);
    }

    public void CompareEvents(WatchCreateRequest watch, IList<Event> expected, IList<Event> actual)
    {
        var same = expected.Zip(actual).TakeWhile(pair => pair.First.Equals(pair.Second)).Count();
        Events += same;
        if (same < Math.Max(expected.Count, actual.Count))
            Add(watch, expected.ElementAtOrDefault(same), actual.ElementAtOrDefault(same));
    }

    public void Add(IMessage request, object? expected, object? actual) =>
        _differences.Add($"step {Step}: {request.Descriptor.Name} {Shorten(request)}\n"
            + $"  expected {Shorten(expected)}\n  actual   {Shorten(actual)}");

    /// <summary>
    /// Fails the test if any difference was found. The message shows the shortest differences, which are the easiest to
    /// understand, and the most recent difference.
    /// </summary>
    public void AssertNone()
    {
        if (_differences.Count == 0) return;
        var reported = _differences.OrderBy(text => text.Length).Take(ReportedMax).Union([_differences[^1]]);
        Assert.Fail($"KvStore differs from etcd in {_differences.Count} places. Repeat with "
            + $"KVSTORE_DIFFERENTIAL_SEEDS={seed}.\n{string.Join('\n', reported)}");
    }

    private static string Shorten(object? value)
    {
        var text = (value?.ToString() ?? "nothing").Replace("\"", "", StringComparison.Ordinal);
        return text.Length > TextLengthMax ? text[..TextLengthMax] + "…" : text;
    }
}
