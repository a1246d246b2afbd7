using KvStore.Client.Internal;

namespace KvStore.Client.Tests;

public sealed class PageSizeTests
{
    [Theory]
    [InlineData(0, 100, 1)]
    [InlineData(60, 100, 6)]
    [InlineData(60, 20, 4)]
    [InlineData(60, 1, 1)]
    public void Pages_grow_only_on_a_long_and_fast_link(int roundTripMs, int mebibytesPerSecond, int mebibytes)
    {
        var size = new PageSize();
        for (var page = 0; page < 10; page++)
            size.Received(TimeSpan.FromMilliseconds(roundTripMs + 1000.0 * (size.Bytes >> 20) / mebibytesPerSecond));

        Assert.Equal(mebibytes, (int)(size.Bytes >> 20));
    }
}
