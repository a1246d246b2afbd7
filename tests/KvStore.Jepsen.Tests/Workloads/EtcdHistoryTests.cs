using KvStore.Jepsen.Workloads.EtcdApi;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Tests.Workloads;

public sealed class EtcdHistoryTests : IDisposable
{
    private const string Written = """[[3,"feed/0","v1"]]""";
    private readonly string _file = Path.GetTempFileName();

    public void Dispose() => File.Delete(_file);

    [Theory]
    [InlineData("\"new\"", Written, Verdict.Linearizable, "1 watch segments with 1 events")]
    [InlineData("null", Written, Verdict.NotLinearizable, "line 4")]
    [InlineData("\"new\"", "[]", Verdict.NotLinearizable, "event 0 is missing")]
    public void The_registers_and_the_watches_must_both_be_correct(string read, string watched, Verdict verdict,
        string evidence)
    {
        File.WriteAllLines(_file,
        [
            Line("x", "put", "\"new\"", "null", 0),
            Line("feed/", "put", """["feed/0","v1"]""", "3", 10),
            Line("feed/", "watch", "null", Segment(watched), 20),
            Line("x", "get", "null", read, 30),
            Line("feed/", "whole", "null", Segment(Written), 40),
        ]);

        var judgement = EtcdHistory.Judge(_file, CancellationToken.None);

        Assert.Equal(verdict, judgement.Verdict);
        Assert.Contains(evidence, judgement.Text, StringComparison.Ordinal);
    }

    private static string Segment(string events) => $$"""{"watch":1,"from":1,"through":3,"events":{{events}}}""";

    private static string Line(string key, string op, string request, string result, int call) =>
        $$"""{"client":1,"key":"{{key}}","op":"{{op}}","in":{{request}},"out":{{result}},"""
        + $"\"call\":{call},\"return\":{call + 5},\"ok\":true}}";
}
