using KvStore.Cli.LockedCommands;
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

    [Theory]
    [InlineData(new[] { 0 }, true)]
    [InlineData(new[] { 1, 1, 0 }, true)]
    [InlineData(new[] { 1, 1, 9 }, false)]
    public async Task A_command_starts_only_while_its_lock_is_safe(int[] safeForSeconds, bool isLost)
    {
        var reads = 0;
        var validity = new LeaseValidity(TimeSpan.FromSeconds(10),
            () => TimeSpan.FromSeconds(safeForSeconds[Math.Min(reads++, safeForSeconds.Length - 1)]),
            CancellationToken.None, TimeProvider.System);
        using var errors = new StringWriter();
        using var console = new CliConsole(Stream.Null, errors, Stream.Null, _ => null);

        var code = await LockHolderActions.RunAsync(["no-such-command"], "lock 'a'", new KvFence("a", 1), validity,
            console, CancellationToken.None);

        // The exit code 127 shows an attempt to start the command.
        Assert.Equal(isLost ? 9 : 127, (int)code);
    }

    [Fact]
    public async Task Times_of_a_lock_are_checked()
    {
        Assert.Contains("--ttl: 10ms is too short", (await CliRun.OfAsync(["lock", "a", "--ttl", "10ms"])).Error,
            StringComparison.Ordinal);
        Assert.Equal(2, (await CliRun.OfAsync(["lock", "a", "--wait", "soon"])).ExitCode);
    }
}
