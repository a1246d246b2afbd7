using KvStore.Metamorphic.Planting;
using KvStore.Planting;
using KvStore.Simulation.Consensus;
using KvStore.Simulation.Faults;
using KvStore.Simulation.Workloads;
using KvStore.Tools;

namespace KvStore.Simulation.Tests;

/// <summary>Checks that the scripts leave out no planted bug, no workload and no kind of fault.</summary>
public sealed class CatalogueTests
{
    [Fact]
    public void Each_planted_bug_belongs_to_one_search_and_has_valid_options()
    {
        var bugs = BugCatalogue.Read(Root()).Bugs;

        Assert.NotEmpty(bugs);
        Assert.All(bugs, bug =>
        {
            Assert.True(bug.Options is not null, $"{bug.Name} needs a line that begins with 'common:' or 'rare:'.");
            if (bug.Tier == "processes")
                Assert.Contains($"--plant {bug.Name} ", Read(bug.Options), StringComparison.Ordinal);
            else
                PlantsCommand.RunnerOf(bug.Options);
        });
    }

    [Fact]
    public void A_planted_bug_cannot_belong_to_two_searches()
    {
        string[] lines = ["some-bug (1): a bug", "common: --seconds 1", "rare: --seconds 2"];

        var refused = Assert.Throws<EditException>(() => new BugCatalogue().Add("bugs.diff", lines));
        Assert.Equal("some-bug: a bug belongs to only one search", refused.Message);
    }

    [Theory]
    [InlineData("--seconds 10 --seed 7", "cannot have --seed")]
    [InlineData("stack --from 7", "cannot have --from")]
    [InlineData("stack --only Nothing", "'Nothing' is not a workload")]
    [InlineData("stack transactions --races --one-group", "select no seed")]
    [InlineData("disks --fault truncation --at-once 64", "expected at most 8")]
    public void Options_that_name_a_seed_or_select_none_are_refused(string options, string expected) =>
        Assert.Contains(expected, Assert.Throws<UsageException>(() => PlantsCommand.RunnerOf(options)).Message,
            StringComparison.Ordinal);

    [Fact]
    public void The_gate_names_each_workload_each_kind_of_fault_and_each_kind_of_group()
    {
        var words = Read("tests/KvStore.Simulation/gate.txt").Split('\n').Where(line => line is [not '#', ..])
            .SelectMany(line => line.Split(' ')).ToList();

        // The workload "cross" runs those that begin with "cross-", and one workload is expected to fail.
        var workloads = WorkloadList.Names
            .Where(name => !name.StartsWith("cross-", StringComparison.Ordinal) && name != "lock-without-fencing");
        Assert.Empty(workloads.Except(ValuesOf("--workload")));
        Assert.Empty(FaultList.Nameable.Select(fault => fault.Name).Except(ValuesOf("--faults")));
        Assert.Empty(RandomFaults.Kinds.Keys.Except(ValuesOf("--world")));

        IEnumerable<string> ValuesOf(string option) =>
            words.Zip(words.Skip(1)).Where(pair => pair.First == option).SelectMany(pair => pair.Second.Split(','));
    }

    private static string Read(string file) => File.ReadAllText(Path.Combine(Root(), file));

    private static string Root()
    {
        var folder = new DirectoryInfo(AppContext.BaseDirectory);
        while (!File.Exists(Path.Combine(folder.FullName, "KvStore.sln")))
            folder = folder.Parent ?? throw new DirectoryNotFoundException("The tests do not run in a checkout.");
        return folder.FullName;
    }
}
