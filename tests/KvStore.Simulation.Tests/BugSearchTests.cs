using KvStore.Metamorphic.Planting;
using KvStore.Simulation.Planting;

namespace KvStore.Simulation.Tests;

public sealed class BugSearchTests : IDisposable
{
    private const int SeedsMax = 5;

    private static readonly PlantedBug First = new(0, "first", "common", "--seconds 1", "a bug");
    private static readonly PlantedBug Second = First with { Number = 1, Name = "second" };
    private static readonly SeedRunner Runner = new(_ => throw new NotSupportedException());

    private readonly StringWriter _output = new();
    private readonly List<string> _runs = [];

    public void Dispose() => _output.Dispose();

    [Fact]
    public async Task The_search_stops_at_the_first_failure_and_confirms_that_its_seed_passes_without_the_bug()
    {
        var search = SearchWith(fails: (seed, bug) => bug is not null && seed >= 3);

        Assert.True(await search.FindAsync(First, Runner, SeedsMax));
        Assert.Equal(["first 1", "first 2", "first 3", "none 3"], _runs);
        Assert.StartsWith("first: found by seed 3 (3 tried", _output.ToString(), StringComparison.Ordinal);
        Assert.False(search.HasFailedWithoutBug);
    }

    [Fact]
    public async Task A_seed_that_also_fails_without_the_bug_is_reported_and_finds_nothing()
    {
        var search = SearchWith(fails: (seed, _) => seed == 2);

        Assert.False(await search.FindAsync(First, Runner, SeedsMax));
        Assert.True(search.HasFailedWithoutBug);
        Assert.Contains("tools/simulate --seconds 1 --seed 2", _output.ToString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(2, true)]
    public async Task Only_the_selected_seeds_count_towards_the_limit(int limitFactor, bool isFound)
    {
        var search = SearchWith(fails: (seed, bug) => bug is not null && seed == 12);
        var evenSeeds = Runner with { Selects = seed => seed % 2 == 0, LimitFactor = limitFactor };

        Assert.Equal(isFound, await search.FindAsync(First, evenSeeds, SeedsMax));
        Assert.Equal(["first 2", "first 4", "first 6", "first 8", "first 10"], _runs.Take(SeedsMax));
    }

    [Fact]
    public async Task Bugs_share_runs_without_a_bug_and_skip_the_seeds_that_never_evaluate_them()
    {
        var search = SearchWith(fails: (seed, bug) => bug is not null && seed == 2, evaluatesFrom: 2);

        Assert.True(await search.FindAsync(First, Runner, SeedsMax));
        Assert.True(await search.FindAsync(Second, Runner, SeedsMax));
        Assert.Equal(["first 1", "first 2", "none 2", "second 2"], _runs);
    }

    [Fact]
    public async Task Bugs_with_other_options_share_no_runs()
    {
        var search = SearchWith(fails: (_, bug) => bug is not null);

        Assert.True(await search.FindAsync(First, Runner, SeedsMax));
        Assert.True(await search.FindAsync(Second with { Options = "--seconds 2" }, Runner, SeedsMax));
        Assert.Equal(["first 1", "none 1", "second 1", "none 1"], _runs);
    }

    /// <param name="evaluatesFrom">The first seed that evaluates the switches of the bugs.</param>
    private BugSearch SearchWith(Func<ulong, PlantedBug?, bool> fails, ulong evaluatesFrom = 1) =>
        new((_, seed, bug) =>
        {
            _runs.Add($"{bug?.Name ?? "none"} {seed}");
            HashSet<PlantedBug> evaluated = seed < evaluatesFrom ? [] : [First, Second, bug ?? First];
            return Task.FromResult(new PlantedRun(fails(seed, bug) ? "a violation" : null, evaluated));
        }, _output);
}
