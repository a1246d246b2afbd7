namespace KvStore.Node.Tests.Memory;

public sealed class MemoryPlanTests
{
    private static readonly NodeOptions Defaults =
        new() { Id = default, DataDirectory = "", Founders = [], Token = "" };

    [Fact]
    public void From_4_GiB_on_no_default_is_reduced()
    {
        var plan = MemoryPlan.For(4L << 30);
        Assert.Equal(Defaults with { Memory = plan }, plan.Fit(Defaults));
        Assert.Equal((256, 64, 1840), (plan.RecordBytes >> 20, plan.GroupBytes >> 20, plan.IndexBytes >> 20));
    }

    [Fact]
    public void A_small_limit_reduces_every_budget()
    {
        var plan = MemoryPlan.For(512 << 20);
        var options = plan.Fit(Defaults);
        Assert.Equal((64, 144), (plan.RecordBytes >> 20, plan.IndexBytes >> 20));
        Assert.Equal((8, 8, 32, 32_768), (options.QueueBytesMax >> 20, options.SessionBytesMax >> 20,
            options.WatchQueueBytesMax >> 20, options.WatchesMax));
    }

    /// <summary>
    /// Stored data stays in memory, so its budgets must leave room for requests and responses. The sum of all
    /// budgets exceeds the memory limit, so the memory monitor has to enforce the limit. This test bounds the excess.
    /// </summary>
    [Theory, InlineData(MemoryPlan.LimitMebibytesMin), InlineData(512), InlineData(2048), InlineData(65_536)]
    public void The_sums_of_the_budgets_are_bounded(long mebibytes)
    {
        const int Groups = 4, BudgetsPerGroup = 4;
        var plan = MemoryPlan.For(mebibytes << 20);
        var data = plan.RecordBytes + plan.IndexBytes;
        var messages = plan.RequestBytes + plan.SmallResponseBytes + plan.LargeResponseBytes + plan.PeerQueueBytes
            + plan.WatchQueueBytes + 2 * plan.TransactionResultBytes;
        var all = data + messages + plan.HttpStreamBytes + Groups * BudgetsPerGroup * plan.GroupBytes;

        Assert.InRange((double)data / plan.LimitBytes, 0, 0.55);
        Assert.InRange((double)messages / plan.LimitBytes, 0, 0.8);
        Assert.InRange((double)all / plan.LimitBytes, 0, 2.1);
    }

    [Theory, InlineData(32, 32), InlineData(200, 128), InlineData(400, 400), InlineData(2000, 512)]
    public void A_raised_setting_is_kept_within_half_of_the_limit(long configured, long expected) =>
        Assert.Equal(expected, MemoryPlan.For(1L << 30, configured << 20).RecordBytes >> 20);
}
