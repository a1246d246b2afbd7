using FsCheck.Fluent;
using KvStore.Tests;

namespace KvStore.Node.Tests.Locks;

/// <summary>
/// Runs acquisitions, releases and lease expiries in random order, while messages between a lock's home group and two
/// other groups are delayed, duplicated or lost.
/// </summary>
public sealed class FencingModelTests
{
    private const int StepsMax = 250;

    [Fact]
    public void The_tables_do_what_a_simple_model_does_and_no_older_token_is_ever_accepted() =>
        Prop.ForAll(Gen.Choose(0, 255).ArrayOf(StepsMax).ToArbitrary(), steps =>
        {
            var model = new FencingModel();
            foreach (var step in steps) model.Do(step);
            model.Finish();
        }).CheckSeeded(TestSize.Of(30, 100));
}
