using System.Security.Cryptography.X509Certificates;
using KvStore.Backup;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Client.Standby;
using KvStore.Client.Users;
using KvStore.Collections;
using static Checks;

namespace Release6;

public sealed record Member(string Id, string Email, string[] Tags, DateTimeOffset Joined, Guid Card, int Age, double Score, bool Active)
{
    public static readonly KvIndex<Member> ByEmail = KvIndex.Unique<Member>("email", m => m.Email.ToLowerInvariant()), ByTag = KvIndex.On<Member>("tag", m => m.Tags, m => m.Joined),
        ByRest = KvIndex.On<Member>("rest", m => m.Active, m => m.Age, m => m.Score, m => m.Card),
        ByCard = KvIndex.Unique<Member>("card", new KvIndexField("/card", KvIndexFieldType.Uuid)), ByAge = KvIndex.On<Member>("age", new KvIndexField("/age", KvIndexFieldType.Integer));
    private static readonly DateTimeOffset Day = new(2026, 3, 1, 9, 0, 0, TimeSpan.FromHours(2));
    public static readonly Member[] Examples =
    [
        new("ann", "Änn@example.test", ["staff", "shop"], Day, new("00112233-4455-6677-8899-aabbccddeeff"), 41, -0.5, true),
        new("bob", "bob@example.test", ["staff"], Day.AddTicks(1), new("ff112233-4455-6677-8899-aabbccddee00"), -7, 2.5, false),
    ];

    public static KvCollection<Member> In(IKvOperations keys) => new(keys, "members", m => [m.Id], ByEmail, ByTag, ByRest, ByCard, ByAge);

    public static async Task CompareAsync(KvCollection<Member> members)
    {
        Is(("ann", "bob"), ((await members.FindAsync(ByEmail, ["änn@example.test"]))?.Id, (await members.FindAsync(ByCard, [Examples[1].Card]))?.Id), "lookups");
        Is("bob", (await members.QueryAsync(ByTag, new() { Equal = ["staff"], After = Day })).Items.Single().Id, "an element and a time");
        Is("ann", (await members.QueryAsync(ByRest, new() { Equal = [true, 41, -0.5, Examples[0].Card] })).Items.Single().Id, "four fields");
        Is((1L, 1L), (await members.CountAsync(ByEmail, new() { StartsWith = "bo" }), await members.CountAsync(ByAge, new() { Before = 0 })), "counts");
        Is("email", (await Throws<KvUniqueViolationException>(() => members.InsertAsync(Examples[0] with { Id = "copy", Card = Guid.Empty }))).Index, "a duplicate");
    }
}

/// <summary>Reads the collection, issuers, revocations and backups that 0.6.0 stored. It runs in the folder of the unpacked data.</summary>
sealed class Stored(KvClient admin, string endpoints)
{
    private static KvBackupStore Backup() => new("continuous", new KvBackupStoreOptions { EncryptionKey = Convert.FromBase64String(File.ReadAllText("keys/backup")) });

    public static async Task RunAsync(string[] step)
    {
        await using var admin = Connect(Endpoints);
        var stored = new Stored(admin, Endpoints);
        await (step switch
        {
            ["collections"] => stored.ReadCollectionsAsync(),
            ["security"] => stored.CheckSecurityAsync(),
            ["switch-over", var standby] => stored.SwitchOverAsync(standby),
            ["promote"] => stored.PromoteAsync(),
            _ => throw new ArgumentException($"Unknown step: {string.Join(' ', step)}"),
        });
    }

    /// <summary>A collection refuses every call if it derives other definitions from its expressions than the stored ones.</summary>
    public Task ReadCollectionsAsync() => Check("the stored collection", () => Member.CompareAsync(Member.In(admin.Keyspace("apps"))));

    public async Task CheckSecurityAsync()
    {
        KvClientOptions Options() => new() { AuthorityFile = Variable("KVCTL_CA"), Timeout = Patience, ConnectTimeout = Patience, DefaultKeyspace = "shop" };
        await Check("tokens from a file and from a function", async () =>
        {
            var (file, function) = (Options(), Options());
            (file.TokenFile, function.TokenProvider) = ("issuer/ada", async ct => (await File.ReadAllTextAsync("issuer/bob", ct)).Trim());
            await using KvClient ada = KvClient.Create(endpoints, file), bob = KvClient.Create(endpoints, function);
            await ada.PutAsync("by-token", "1");
            Is("1", Text((await bob.GetAsync("by-token"))!.Value.Value), "the reader");
            await Throws<KvPermissionDeniedException>(async () => await bob.PutAsync("by-token", "2"));
        });
        await Check("issuers", async () =>
        {
            KvIssuers issuers = admin.Users.Issuers;
            That(await issuers.ListAsync() is [{ Name: "sso", Url: "https://issuer.test", Audience: "kvstore", NameClaim: "email", IsKubernetes: false, Rules.Count: 2 }], "the stored issuer");
            var rule = new KvIssuerRule { Role = "reader", Claims = new Dictionary<string, string> { ["groups"] = "a" } };
            await issuers.TrustAsync(new KvIssuer { Name = "other", Url = "https://other.test", Audience = "db", NameClaim = "sub", Keys = File.ReadAllText("issuer/keys.json"), Authorities = null });
            await issuers.GrantAsync("other", rule);
            Is("a", (await issuers.ListAsync()).Single(each => each.Name == "other").Rules.Single().Claims["groups"], "a rule");
            await issuers.RevokeAsync("other", rule);
            await issuers.RemoveAsync("other");
        });
        await Check("revocations", async () =>
        {
            KvRevocations revocations = admin.Users.Revocations;
            using var stolen = X509Certificate2.CreateFromPem(File.ReadAllText("certs/client-stolen.crt"));
            await revocations.RemoveAsync(stolen);
            That(await revocations.ListAsync() is [{ IsNode: true, KeyHash.Length: > 0 }], "the node's key remains");
            await revocations.AddAsync(stolen);
            That((await revocations.ListAsync()).Any(key => key is { IsNode: false, Name: "stolen" }), "revoked again");
        });
        await Check("the rotation of the first endpoint is completed", async () =>
        {
            var node = endpoints.Split(',')[0];
            That((await admin.Cluster.StatusAsync(node)).Encryption is { IsEnabled: true, NeedsRewrite: true, OutdatedBytes: > 0, KeyId.Length: 16 }, "before");
            That(await admin.Cluster.RewriteFilesAsync(node) is { NeedsRewrite: false, OutdatedBytes: 0, PlaintextBytes: 0 }, "after");
        });
    }

    public Task SwitchOverAsync(string standbyEndpoint) => Check("verify, close, reopen and switch over", async () =>
    {
        await using var second = Connect(standbyEndpoint);
        using var backup = Backup();
        var standby = new KvStandby(second, logger: null);
        That(await second.Cluster.Standby.GetRoleAsync() is { Kind: KvClusterRoleKind.Standby, CopiesUsers: true, AppliedUntil: not null, Fence: > 0, Position.Length: > 0, SourceClusterId.Length: > 0 }, "the role");
        KvStandbyComparison compared = await standby.VerifyAsync(backup, admin, Patience);
        That(compared is { Keys: > 0, Differences: 0, Time.Year: > 2000 }, string.Join("; ", compared.Examples.Select(each => $"{each.Keyspace} {each.Key} {each.Definition} {each.Description}")));
        await new KvStandby(admin).CloseAsync();
        Is(KvClusterRoleKind.ReadOnly, (await admin.Cluster.Standby.GetRoleAsync()).Kind, "closed");
        await new KvStandby(admin).ReopenAsync();
        await standby.SwitchOverAsync(backup, admin, Patience);
        That(await second.Cluster.Standby.GetRoleAsync() is { Kind: KvClusterRoleKind.Primary, PredecessorIds.Count: 2 } && await admin.Cluster.Standby.GetRoleAsync() is { SuccessorClusterId.Length: > 0 }, "the roles afterwards");
    });

    public Task PromoteAsync() => Check("a new standby follows the stored backup, and is promoted", async () =>
    {
        using var backup = Backup();
        var standby = new KvStandby(admin);
        var following = standby.RunAsync(backup, new KvStandbyOptions { Delay = TimeSpan.Zero, WithoutUsers = true });
        while (!following.IsCompleted && await admin.Cluster.Standby.GetRoleAsync() is { AppliedUntil: null }) await Task.Delay(300);
        await standby.PromoteAsync(backup, new KvPromotionOptions { AllowTornTransactions = false, RecoveryPoint = null });
        await following;
    });
}
