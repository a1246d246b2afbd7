using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text;
using Grpc.Core;
using KvStore.Client;
using KvStore.Client.Users;
using KvStore.Protocol;
using KvStore.Protocol.Tls;
using KvStore.Server.Tests.Tls;
using Microsoft.Extensions.Logging.Abstractions;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Server.Tests.Audit;

/// <summary>These tests run alone, because they listen to all spans of the process.</summary>
[CollectionDefinition(nameof(SecrecyTests), DisableParallelization = true)]
[Collection(nameof(SecrecyTests))]
public sealed class SecrecyTests : IAsyncLifetime, IDisposable
{
    private const string Value = "Value0Not0To0Be0Told0", Password = "Password0Not0To0Be0Told0";
    private readonly NodeWithTls _secured = new();
    private readonly LineLog _log = new();
    private readonly ConcurrentQueue<string> _spans = [], _errors = [];

    [Fact]
    public async Task No_log_of_any_level_no_error_and_no_span_holds_a_value_a_password_or_a_token()
    {
        using var listener = new ActivityListener
        {
            ShouldListenTo = _ => true,
            Sample = (ref _) => ActivitySamplingResult.AllDataAndRecorded,
            ActivityStopped = span => _spans.Enqueue($"{span.DisplayName} {span.StatusDescription} "
                + string.Join(' ', span.TagObjects.Concat(span.Events.SelectMany(each => each.Tags)))),
        };
        ActivitySource.AddActivityListener(listener);
        await AdministerAsync();
        foreach (var transport in Enum.GetValues<KvTransport>()) await WorkAsync(transport);
        var token = await UseTokenAsync();
        await _secured.Node.StopAsync();

        var data = _secured.Node.Options.DataDirectory;
        foreach (var told in (IEnumerable<string>[])[_log.Lines, _spans, _errors, Files(Path.Combine(data, "audit"))])
            AssertWithout(told, Value, Password, token);
        Assert.Contains(Files(data), file => file.Contains(Value, StringComparison.Ordinal));
        AssertWithout(Files(data), Password, token);
    }

    public Task InitializeAsync()
    {
        _secured.Node.Loggers = _log;
        _secured.Node.Options =
            _secured.Node.Options with { AuditPrefixes = "*", SlowCallMilliseconds = 1, ValueBytesMax = 2048 };
        return _secured.InitializeAsync();
    }

    public Task DisposeAsync() => _secured.DisposeAsync();

    public void Dispose() => _log.Dispose();

    private async Task AdministerAsync()
    {
        await using var root = await _secured.ConnectAsync("root");
        await root.Users.InitializeAsync("root");
        await root.Roles.AddAsync("shop");
        await root.Roles.GrantAsync("shop", new KvPermission(KvAccess.ReadWrite, KvRange.Prefix("app/")));
        await root.Users.AddAsync("app", Password, ["shop"]);
        await FailsAsync(() => root.Users.SetPasswordAsync("nobody", Password));
        await FailsAsync(() => _secured.ConnectAsync("app", password: Password + "x"));
        await FailsAsync(() => _secured.ConnectAsync(Password, password: "in the wrong place"));
    }

    private async Task WorkAsync(KvTransport transport)
    {
        await using var app = await _secured.ConnectAsync("app", transport, Password);
        await app.PutAsync("app/a", Value);
        await app.GetAsync("app/a");
        await FailsAsync(async () => await app.IncrementAsync("app/a"));
        await FailsAsync(async () => await app.PutAsync("foreign", Value));
        await FailsAsync(async () => await app.PutAsync("app/a", Value.PadRight(4096)));
        await FailsAsync(() => app.Users.SetPasswordAsync("root", Password));
    }

    private async Task<string> UseTokenAsync()
    {
        using var source = new CredentialSource(new(_secured.Authority.File, "", ""), CredentialUse.Client, _ => null,
            NullLogger.Instance);
        using var channel = NodeChannel.Open($"https://{_secured.Node.Options.ClientAddress}", tls: new(source));
        var token = (await new V1.Users.UsersClient(channel).SignInAsync(new() { Name = "app", Password = Password }))
            .Token;
        foreach (var shown in (string[])[token, token + "AAAA"])
            await FailsAsync(async () => await new V1.Kv.KvClient(channel).GetAsync(new(),
                new Metadata { { "authorization", $"Bearer {shown}" } }));
        return token;
    }

    private async Task FailsAsync(Func<Task> call) =>
        _errors.Enqueue((await Assert.ThrowsAnyAsync<Exception>(call)).ToString());

    private static IEnumerable<string> Files(string directory) => Directory
        .EnumerateFiles(directory, "*", SearchOption.AllDirectories)
        .Select(file => Encoding.Latin1.GetString(File.ReadAllBytes(file)));

    private static void AssertWithout(IEnumerable<string> texts, params string[] secrets)
    {
        var forms = secrets.Select(Encoding.UTF8.GetBytes)
            .SelectMany(bytes => (string[])[Convert.ToBase64String(bytes), Convert.ToHexString(bytes)]).Concat(secrets);
        Assert.NotEmpty(texts);
        foreach (var text in texts)
            foreach (var form in forms) Assert.DoesNotContain(form, text, StringComparison.OrdinalIgnoreCase);
    }
}
