using KvStore.Client;

namespace KvStore.Cli.Tests;

public sealed class LockTests
{
    [Theory]
    [InlineData("backup:7", "backup", 7)]
    [InlineData("a:b:12", "a:b", 12)]
    public void A_fence_is_a_name_and_a_token(string text, string name, ulong token) =>
        Assert.Equal(new KvFence(name, token), FenceOption.Parse(text));

    [Theory]
    [InlineData("backup")]
    [InlineData(":7")]
    [InlineData("backup:0")]
    [InlineData("backup:-1")]
    [InlineData("backup:x")]
    public async Task Anything_else_is_wrong_usage(string text)
    {
        var run = await CliRun.OfAsync(["put", "a", "b", "--fence", text]);
        Assert.Equal(
            (2, $"kvctl: --fence: '{text}' is not a valid fence; expected the lock name and its fencing token, "
                + "such as backup:4711\n"), (run.ExitCode, run.Error));
    }

    [Fact]
    public async Task Times_of_a_lock_are_checked()
    {
        Assert.Contains("--ttl: 10ms is too short", (await CliRun.OfAsync(["lock", "a", "--ttl", "10ms"])).Error,
            StringComparison.Ordinal);
        Assert.Equal(2, (await CliRun.OfAsync(["lock", "a", "--wait", "soon"])).ExitCode);
    }
}
