using System.Globalization;
using KvStore.Node.Health;
using KvStore.Raft;

namespace KvStore.Node.Tests.Health;

public class HealthJudgeTests
{
    /// <summary>A node is "sync delay round-trip cpu-percent", in milliseconds. A "!" marks a sick peer.</summary>
    [Theory]
    [InlineData("200 0 1 5", "2 0 1, 2 0 1", "None", "SlowDisk")]
    [InlineData("49 0 1 5", "1 0 1, 1 0 1", "None", "None")]
    [InlineData("200 0 1 5", "60 0 1, 60 0 1", "None", "None")]
    [InlineData("200 0 1 90", "2 0 1, 2 0 1", "None", "SlowDisk")]
    [InlineData("200 0 1 5", "200 0 1, 2 0 1", "None", "None")]
    [InlineData("200 0 1 5", "200 0 1, 2 0 1, 2 0 1, 2 0 1", "None", "SlowDisk")]
    [InlineData("200 0 1 5", "2 0 1 !, 2 0 1", "None", "None")]
    [InlineData("200 0 1 5", "2 0 1", "None", "SlowDisk")]
    [InlineData("200 0 1 5", "- 0 1, - 0 1", "None", "None")]
    [InlineData("200 0 1 5", "", "None", "None")]
    [InlineData("300 120 1 5", "2 1 1, 2 1 1", "None", "Starved")]
    [InlineData("300 120 300 5", "2 100 1, 2 100 1", "None", "None")]
    [InlineData("300 120 300 40", "2 0 1, 2 0 1", "None", "None")]
    [InlineData("2 19 1 5", "2 0 1, 2 0 1", "None", "None")]
    [InlineData("2 0 150 5", "2 0 1, 2 0 1", "None", "SlowLinks")]
    [InlineData("2 0 150 40", "2 0 1, 2 0 1", "None", "None")]
    [InlineData("2 0 150 5", "2 0 -, 2 0 -", "None", "None")]
    [InlineData("30 0 1 5", "10 0 1, 10 0 1", "SlowDisk", "SlowDisk")]
    [InlineData("24 0 1 5", "1 0 1, 1 0 1", "SlowDisk", "None")]
    [InlineData("200 0 1 5", "", "SlowDisk", "SlowDisk")]
    [InlineData("200 0 1 5", "150 0 1, 150 0 1", "SlowDisk", "None")]
    [InlineData("30 0 1 5", "1 0 1, 1 0 1", "Starved", "None")]
    public void A_node_is_judged_against_its_peers(string own, string peers, string current, string verdict)
    {
        var others = peers.Split(", ", StringSplitOptions.RemoveEmptyEntries).Select(peer =>
            new PeerHealth(Parse(peer.TrimEnd('!') + " 0"), peer.EndsWith('!') ? Ailment.Starved : Ailment.None));

        Assert.Equal(verdict, $"{HealthJudge.Judge(Parse(own), [.. others], Enum.Parse<Ailment>(current))}");
    }

    /// <summary>A character is ten seconds: "x" with a symptom, or sick, and "." without.</summary>
    [Theory]
    [InlineData("x....", "xxx..")]
    [InlineData("x..x....", "xxxxxx..")]
    [InlineData("x...x.......", "xxx.xxxxxx..")]
    public void A_sickness_ends_after_a_probation_that_a_relapse_doubles(string symptoms, string sick)
    {
        var sickness = default(Sickness);

        Assert.Equal(sick, string.Concat(symptoms.Select((symptom, i) =>
        {
            sickness = sickness.Next(symptom == 'x' ? Ailment.SlowDisk : Ailment.None, At(10 * i));
            return sickness.Ailment == Ailment.None ? '.' : 'x';
        })));
    }

    [Fact]
    public void A_probation_has_a_limit_and_is_forgotten()
    {
        var recovered = new Sickness(Ailment.None, At(0), Sickness.ProbationMax);

        Assert.Equal(Sickness.ProbationMax, recovered.Next(Ailment.Starved, At(20 * 60)).Probation);
        Assert.Equal(Sickness.ProbationMin, recovered.Next(Ailment.Starved, At(27 * 60)).Probation);
    }

    [Fact]
    public void A_large_batch_counts_per_mebibyte()
    {
        var meter = new SyncMeter();
        meter.Requested(At(1));
        Assert.Equal(TimeSpan.FromSeconds(1), meter.PendingAt(At(2)));
        meter.BeginIteration(At(2));
        meter.Synced(8 << 20, At(3));
        meter.EndIteration(At(3));

        Assert.Equal((1, TimeSpan.FromSeconds(0.25)), meter.Take());
        Assert.Equal(TimeSpan.Zero, meter.PendingAt(At(4)));
    }

    private static MonotonicTime At(int seconds) => new(seconds * 1_000_000_000L);

    private static NodeMeasures Parse(string text)
    {
        var values = text.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(word =>
            word == "-" ? (TimeSpan?)null : TimeSpan.FromMilliseconds(int.Parse(word, CultureInfo.InvariantCulture)))
            .ToList();
        return new NodeMeasures(values[0], values[1]!.Value, values[2], values[3]!.Value.TotalMilliseconds / 100);
    }
}
