using KvStore.Cli.Interactive;
using KvStore.Client.Recipes;

namespace KvStore.Cli.Tests;

public sealed class ShellTests(SingleNode node) : IClassFixture<SingleNode>
{
    [Theory]
    [InlineData("HOME", "", false)]
    [InlineData(LineEditor.HistoryVariable, "history", true)]
    public void The_history_is_saved_only_in_a_file_that_the_user_names(string variable, string file, bool isSaved)
    {
        var home = Directory.CreateTempSubdirectory("kvstore-history-");
        var value = Path.Combine(home.FullName, file);
        using var console = new CliConsole(Stream.Null, TextWriter.Null, null, name => name == variable ? value : null);

        var history = LineEditor.OpenHistory(console);
        var files = home.GetFiles().Length;
        home.Delete(recursive: true);

        Assert.Equal(isSaved ? value : null, history);
        Assert.Equal(isSaved ? 1 : 0, files);
    }

    [Fact]
    public async Task Lines_use_the_options_of_the_shell_unless_they_set_their_own()
    {
        await CreateKeyspaceAsync();
        var run = await CliRun.OfAsync(["shell", "--keyspace", "orders"], node.Endpoint, """
            # A comment.
            put k '{"a": 1}'

            kvctl put k "two\x20words" --keyspace default
            get k
            get k --keyspace=default
            exit
            get k
            """);
        Assert.Equal((0, ""), (run.ExitCode, run.Error));
        Assert.Equal(["{\"a\": 1}", "two words", ""], run.Output.Split('\n')[2..]);
    }

    [Theory]
    [InlineData("--user ann --password-file p", "get k", "--user ann --password-file p get k")]
    [InlineData("--user ann --password-file p", "get k --user bob", "get k --user bob")]
    [InlineData("--user ann --password-file p", "get k --cert bob.crt", "get k --cert bob.crt")]
    [InlineData("--user ann --password-file p", "get k --token-file t", "get k --token-file t")]
    [InlineData("--token-file t", "get k --cert bob.crt", "get k --cert bob.crt")]
    [InlineData("--ca ca.crt --cert ann.crt --key ann.key", "get k --cert bob.crt", "--ca ca.crt get k --cert bob.crt")]
    public void A_line_with_its_own_identity_inherits_no_credentials(string options, string line, string expected)
    {
        using var console = NewConsole();
        var started = Kvctl.Parse(Kvctl.Build(console), ["shell", .. options.Split(' ')]);
        using var session = new ShellSession(started, console);
        Assert.Equal(expected, string.Join(' ', session.WithSharedOptions(line.Split(' '))));
    }

    [Theory]
    [InlineData("get missing", 3, "does not exist")]
    [InlineData("put k 'open", 2, "shell: the closing quote is missing")]
    [InlineData("put k -", 1, "cannot read standard input")]
    [InlineData("shell", 2, "cannot start processes")]
    [InlineData("lock a -- true", 2, "cannot start processes")]
    public async Task A_script_stops_at_its_first_error(string line, int code, string error)
    {
        var run = await CliRun.OfAsync(["shell"], node.Endpoint, $"{line}\nput never 1\n");
        Assert.Equal((code, ""), (run.ExitCode, run.Output));
        Assert.Contains(error, run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Commands_share_one_client_until_the_shell_closes_it()
    {
        using var console = NewConsole();
        using var connections = new SharedConnections();
        var globals = new GlobalOptions();
        var context = globals.Read(Kvctl.Build(console, globals, connections).Parse("get k"), console, connections);
        await using (var first = await context.ConnectAsync(default))
        await using (var second = await context.ConnectAsync(default))
            Assert.Same(first.Dispatcher, second.Dispatcher);
        var later = await context.ConnectAsync(default);
        await later.PutAsync("shared", "1");
        connections.Close();
        Assert.True(later.IsDisposed);
    }

    [Theory]
    [InlineData("clu", "cluster")]
    [InlineData("node dr", "drain")]
    [InlineData("get k --quo", "--quorum")]
    [InlineData("get k -o ", "json table text")]
    [InlineData("get k --consistency=f", "--consistency=follower")]
    [InlineData("top --sort l", "lock-wait")]
    [InlineData("role grant app admin --on b", "backups")]
    [InlineData("get k --keyspace or", "orders")]
    [InlineData("keyspace drop or", "orders")]
    [InlineData("keyspace create or", "")]
    [InlineData("backup create dir --keyspaces default,or", "default,orders")]
    [InlineData("queue show ", "mails")]
    [InlineData("get k --timeout never --keyspace ", "")]
    [InlineData("get k --ca ", null)]
    [InlineData("get k --ca=ce", null)]
    [InlineData("restore ", null)]
    public async Task The_last_word_is_completed_unless_it_is_a_path(string line, string? expected)
    {
        await CreateKeyspaceAsync();
        await using var client = await node.ConnectAsync();
        foreach (var name in (string[])["mails", "$(needs quotes)"])
            await new KvWorkQueue(client, name).EnqueueAsync("");
        using var console = NewConsole();
        var (words, last) = Completer.Split(line);
        var found = await new Completer(console, connections: null) { LookupTime = Timeout.InfiniteTimeSpan }
            .CompleteAsync(words, last, default);
        Assert.Equal(expected, found is null ? null : string.Join(' ', found));
    }

    private CliConsole NewConsole() => new(Stream.Null, TextWriter.Null, Stream.Null,
        name => name == GlobalOptions.EndpointsVariable ? node.Endpoint : null);

    private async Task CreateKeyspaceAsync() => Assert.Equal(0,
        (await CliRun.OfAsync(["keyspace", "create", "orders", "--if-not-exists"], node.Endpoint)).ExitCode);
}
