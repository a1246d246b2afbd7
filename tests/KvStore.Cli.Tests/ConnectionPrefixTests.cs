using System.CommandLine;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Client.Recipes;

namespace KvStore.Cli.Tests;

/// <summary>Every command applies the prefix of a connection string, or refuses it.</summary>
public sealed class ConnectionPrefixTests(SingleNode node) : IClassFixture<SingleNode>, IDisposable
{
    private const string Secret = "secret";

    /// <summary>The commands that cover the whole cluster, or that belong to no application.</summary>
    private static readonly string[] Refusing =
    [
        "backup create", "backup run", "backup stop", "backup list", "backup show", "backup verify", "backup prune",
        "restore", "change-feed", "etcd migrate", "etcd restore", "lease list",
        "standby run", "standby status", "standby verify", "standby promote", "standby switchover", "standby abort",
        "standby close", "standby reopen",
        "cluster status", "cluster map", "cluster balance", "cluster upgrade", "cluster recover",
        "node list", "node add", "node drain", "node undrain", "node evict-leaders", "node allow-leaders",
        "node remove", "node replace", "replica reseed", "replica verify", "replica lost-keys", "replica accept-loss",
        "group list", "keyspace create", "keyspace list", "keyspace quota", "keyspace place", "keyspace drop",
        "range list", "range split", "range move", "range merge", "range spread", "transfer",
        "encryption status", "encryption rewrite", "doctor", "top", "slow", "events", "debug bundle", "bench", "check",
        "cert revoke", "cert unrevoke", "cert revocations",
        "user init", "user add", "user delete", "user password", "user grant", "user revoke", "user list",
        "role add", "role delete", "role grant", "role revoke", "role list",
        "issuer trust", "issuer remove", "issuer grant", "issuer revoke", "issuer list",
        "kubernetes prepare", "kubernetes roll", "kubernetes renew", "kubernetes locate",
    ];

    /// <summary>These commands run until they are interrupted, with the same client as their neighbours.</summary>
    private static readonly string[] Endless = ["lock", "elect", "elect observe"];

    /// <summary>A call of each other command. Its names also exist outside the prefix, with other content.</summary>
    private static readonly string[] Calls =
    [
        "get k/1", "scan", "export", "ttl k/1 1h", "cas k/1 --revision 1 x", "put k/1 {}", "update merge k/1 {}",
        "update patch k/1 []", "incr n", "update incr n", "update min n 0", "update max n 9",
        "update numbered-put n log/ x", "txn --then", "import", "shell", "compact --range-of k/1",
        "watch --prefix k/ --from-revision 1 --count 1",
        "index list", "index create k/ name --field /name", "index query k/ name", "index verify k/ name",
        "index drop k/ name", "lease grant 1h --near k/1", "lease ttl LEASE --keys", "lease keep-alive LEASE --once",
        "lease revoke 1", "lock describe held", "locks", "elect leader held", "queue list", "queue show mails",
        "queue dead-letters list mails", "queue dead-letters requeue mails --all",
        "queue dead-letters delete mails --all", "del --all",
    ];

    private readonly CliConsole _console = new(Stream.Null, TextWriter.Null, Stream.Null, _ => null);
    private readonly GlobalOptions _globals = new();

    public void Dispose() => _console.Dispose();

    [Fact]
    public void Every_command_has_a_decision() => Assert.Equal(
        ConnectionPrefix.AppliedBy.Concat(ConnectionPrefix.IrrelevantTo).Concat(Refusing).Order(),
        RunnableIn(Kvctl.Build(_console)).Select(PathOf).Order());

    [Fact]
    public async Task The_other_commands_refuse_the_prefix_before_they_do_anything()
    {
        var root = Kvctl.Build(_console, _globals, connections: null);
        foreach (var path in Refusing)
        {
            var parsed = Kvctl.Parse(root, [.. path.Split(' '), "--endpoints", $"{node.Endpoint};Prefix=own/"]);
            var refusal = Assert.Throws<CommandException>(() => _globals.Read(parsed, _console));
            Assert.StartsWith($"'{path}' cannot be limited to the Prefix", refusal.Message, StringComparison.Ordinal);
        }

        var feed = await CliRun.OfAsync(["change-feed", "backups"], $"{node.Endpoint};Prefix=own/");
        Assert.Equal((2, ""), (feed.ExitCode, feed.Output));
        Assert.Contains("select keys with --prefix", feed.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task No_command_that_applies_the_prefix_shows_or_changes_anything_outside_it()
    {
        await using var client = await node.ConnectAsync();
        var lease = await client.Leases.GrantUnattendedAsync(TimeSpan.FromHours(1));
        await client.PutAsync("k/1", $$"""{"name":"{{Secret}}"}""");
        await client.PutAsync(Secret, Secret, new KvWriteOptions { Lease = lease });
        await client.Indexes.CreateAsync(new("k/", "name", new KvIndexField($"/{Secret}")));
        await new KvWorkQueue(client, "mails").EnqueueAsync(Secret);
        await new KvWorkQueue(client, Secret).EnqueueAsync(Secret);
        await using var held = await client.Locks.AcquireAsync("held",
            new() { Value = Secret, TimeToLive = TimeSpan.FromHours(1) });
        var outside = await ReadOutsideAsync();

        var root = Kvctl.Build(_console);
        List<string> called = [.. Endless];
        foreach (var call in Calls)
        {
            string[] words = [.. call.Replace("LEASE", $"{lease}", StringComparison.Ordinal).Split(' ')];
            if (words is ["txn", ..]) words = [.. words, "put k/1 {}"];
            var input = call == "shell" ? "scan\n" : """{"key":"k/1","value":{}}""";

            var run = await CliRun.OfAsync(words, $"{node.Endpoint};Timeout=60s;Prefix=own/", input);

            Assert.True(run.ExitCode is 0 or 3 or 4, $"{call}: {run.Error}");
            Assert.DoesNotContain(Secret, $"{call}: {run.Output} {run.Error}", StringComparison.Ordinal);
            called.Add(PathOf(Kvctl.Parse(root, words).CommandResult.Command));
        }

        Assert.Equal(ConnectionPrefix.AppliedBy.Order(), called.Order());
        Assert.Equal(outside, await ReadOutsideAsync());
        Assert.Single(await client.Indexes.ListAsync("k/"));

        async Task<List<(string, ulong)>> ReadOutsideAsync() => await client.ScanAsync(KvRange.All)
            .Select(entry => (entry.KeyText, entry.ModRevision)).ToListAsync();
    }

    private static IEnumerable<Command> RunnableIn(Command parent) => parent.Subcommands.SelectMany(command =>
        command.Action is null ? RunnableIn(command) : RunnableIn(command).Prepend(command));

    private static string PathOf(Command command) => Kvctl.PathOf(command, program: "").TrimStart();
}
