using Google.Protobuf;
using KvStore.Node;
using KvStore.Server.Accounts;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Tests.Access;

/// <summary>Tokens and passwords by themselves.</summary>
public sealed class SecretTests
{
    [Fact]
    public void A_token_counts_unchanged_in_its_cluster_and_in_its_time()
    {
        var (users, clock) = (ClusterWith("one key"), new Clock());
        var tokens = new Tokens(clock);
        var token = tokens.Make("ada", 7, users);
        Assert.Equal(("ada", 7UL), tokens.Read(token, users));
        Assert.Null(tokens.Read(token, ClusterWith("another key")));
        Assert.Null(tokens.Read(new string('A', 4000), users));
        for (var i = 0; i < token.Length; i++)
        {
            Assert.Null(tokens.Read(token.AsSpan(0, i), users));
            Assert.Null(tokens.Read($"{token[..i]}{(token[i] == 'A' ? 'B' : 'A')}{token[(i + 1)..]}", users));
        }
        clock.Now += Tokens.Life;
        Assert.Null(tokens.Read(token, users));
    }

    [Fact]
    public async Task A_crowd_of_passwords_is_told_to_come_again()
    {
        using var turns = new SemaphoreSlim(0);
        using var leaving = new CancellationTokenSource();
        var passwords = new Passwords(turns);
        var crowd = Task.WhenAll(
            Enumerable.Range(0, Passwords.WaitingMax).Select(_ => passwords.MatchesAsync("a", null, leaving.Token)));
        var refused = await Assert.ThrowsAsync<NodeException>(() => passwords.MatchesAsync("a", null, default));
        Assert.True(refused.Error is { Code: NodeErrorCode.ResourceExhausted, RetryAfter.Ticks: > 0 });
        await leaving.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => crowd);
        turns.Release();
        Assert.False(await passwords.MatchesAsync("a", null, default));
    }

    private static UserTable ClusterWith(string key) =>
        UserTable.Empty.After(new ChangeUsers { TokenKey = ByteString.CopyFromUtf8(key) });

    private sealed class Clock : TimeProvider
    {
        public DateTimeOffset Now { get; set; } = DateTimeOffset.UnixEpoch;

        public override DateTimeOffset GetUtcNow() => Now;
    }
}
