using KvStore.Server.Configuration;

namespace KvStore.Server.Tests.Configuration;

public sealed class StateSizeLimitsTests
{
    [Fact]
    public void Settings_whose_state_would_not_fit_into_a_checkpoint_are_lowered_with_a_warning()
    {
        var options = StateSizeLimits.Apply(new() { SessionMebibytesMax = 4096, LeaseMebibytesMax = 4096 });

        Assert.Equal((512, 4096), (options.SessionMebibytesMax, options.LeaseMebibytesMax));
        Assert.StartsWith("SessionMebibytesMax 4096", Assert.Single(options.Warnings), StringComparison.Ordinal);
    }
}
