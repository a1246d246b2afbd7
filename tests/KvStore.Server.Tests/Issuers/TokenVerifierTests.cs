using System.Buffers.Text;
using System.Text;
using KvStore.Node;
using KvStore.Server.Access;
using KvStore.Server.Audit;
using KvStore.Server.Configuration;
using KvStore.Server.Issuers;
using KvStore.Server.RateLimits;
using KvStore.Server.Time;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Protos.State;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Tests.Issuers;

public sealed class TokenVerifierTests
{
    private static readonly TestIssuer Issuer = new("https://issuer.test");
    private static readonly UserTable Users = TableOf("sub", "*");

    [Theory]
    [InlineData("{}", "{}", null)]
    [InlineData("""{"aud":["other","kvstore"]}""", """{"kid":null}""", null)]
    [InlineData("{}", """{"alg":"none"}""", NodeErrorReason.TokenUnsigned)]
    [InlineData("{}", """{"alg":"HS256"}""", NodeErrorReason.TokenAlgorithm)]
    [InlineData("{}", """{"alg":null}""", NodeErrorReason.TokenAlgorithm)]
    [InlineData("{}", """{"alg":"RS256"}""", NodeErrorReason.TokenSignature)]
    [InlineData("{}", """{"kid":"two"}""", NodeErrorReason.TokenKeyUnknown)]
    [InlineData("""{"iss":"https://issuer.test/"}""", "{}", NodeErrorReason.TokenIssuer)]
    [InlineData("""{"iss":null}""", "{}", NodeErrorReason.TokenIssuer)]
    [InlineData("""{"aud":"kvstore/"}""", "{}", NodeErrorReason.TokenAudience)]
    [InlineData("""{"aud":null}""", "{}", NodeErrorReason.TokenAudience)]
    [InlineData("""{"exp":1000}""", "{}", NodeErrorReason.TokenLifetime)]
    [InlineData("""{"nbf":9000000000}""", "{}", NodeErrorReason.TokenLifetime)]
    [InlineData("""{"exp":null}""", "{}", NodeErrorReason.TokenMalformed)]
    [InlineData("""{"exp":"soon"}""", "{}", NodeErrorReason.TokenMalformed)]
    [InlineData("""{"exp":1e300}""", "{}", NodeErrorReason.TokenMalformed)]
    [InlineData("""{"iss":{}}""", "{}", NodeErrorReason.TokenMalformed)]
    [InlineData("""{"sub":null}""", "{}", NodeErrorReason.TokenMalformed)]
    [InlineData("""{"sub":"two\nlines"}""", "{}", NodeErrorReason.TokenMalformed)]
    [InlineData("{}", """{"crit":["unknown"],"unknown":1}""", NodeErrorReason.TokenMalformed)]
    [InlineData("{}", """{"typ":"at+jwt"}""", null)]
    [InlineData("{}", """{"typ":"application/Logout+JWT"}""", NodeErrorReason.TokenMalformed)]
    [InlineData("""{"events":{"http://schemas.openid.net/event/backchannel-logout":{}}}""", "{}",
        NodeErrorReason.TokenMalformed)]
    public async Task Each_flaw_has_its_reason(string claims, string header, NodeErrorReason? reason) =>
        Assert.Equal(reason, await ReasonOfAsync(Issuer.Sign("ann", claims, header)));

    [Theory]
    [InlineData("true", true)]
    [InlineData("null", true)]
    [InlineData("false", false)]
    [InlineData("\"false\"", false)]
    public async Task An_unverified_address_gives_neither_a_name_nor_a_role(string verified, bool isAccepted)
    {
        var text = Issuer.Sign("ann", $$"""{"email":"ann@example.com","email_verified":{{verified}}}""");
        var byName = new IssuerRecord(Users.State.Issuers[0]) { NameClaim = "email" };
        foreach (var users in new[] { TableOf("email", "ann@*"), Users.After(new() { Issuers = { byName } }) })
        {
            var result = await TokenVerifier.VerifyAsync(text, users, DateTimeOffset.UtcNow);
            Assert.Equal(isAccepted, result.Token?.IsAcceptedBy(users) ?? false);
        }
    }

    [Fact]
    public async Task A_wrong_audience_is_named() => Assert.Contains("'shop'",
        (await TokenVerifier.VerifyAsync(Issuer.Sign("ann", """{"aud":"shop"}"""), Users, default)).Refusal!.Message);

    [Theory]
    [InlineData("""{"aud":"second"}""", false, null)]
    [InlineData("""{"aud":"third"}""", false, "'kvstore' or 'second'; its claim 'aud' is 'third'")]
    [InlineData("""{"aud":null,"client_id":"second"}""", false, "it has no audience")]
    [InlineData("""{"aud":null,"client_id":"second"}""", true, null)]
    [InlineData("""{"aud":null,"client_id":"third"}""", true, "its claim 'client_id' is 'third'")]
    [InlineData("""{"aud":"third","client_id":"second"}""", true, "its claim 'aud' is 'third'")]
    [InlineData("""{"aud":null}""", true, "it has no audience")]
    public async Task A_token_needs_one_of_the_audiences(string claims, bool acceptsClientId, string? refusal)
    {
        var issuer = new IssuerRecord(Users.State.Issuers[0])
        {
            OtherAudiences = { "second" }, AcceptsClientId = acceptsClientId,
        };
        var users = Users.After(new() { Issuers = { issuer } });

        var result = await TokenVerifier.VerifyAsync(Issuer.Sign("ann", claims), users, default);

        if (refusal is not null) Assert.EndsWith(refusal, result.Refusal!.Message, StringComparison.Ordinal);
        // An accepted token is refused again once the issuer has lost the setting.
        else Assert.Equal((true, false), (result.Token!.IsAcceptedBy(users), result.Token.IsAcceptedBy(Users)));
    }

    [Fact]
    public async Task A_claim_cannot_be_given_twice()
    {
        var payload = Encoding.UTF8.GetBytes(
            $$"""{"iss":"{{Issuer.Url}}","aud":"kvstore","sub":"ann","exp":9000000000,"role":"a","role":"b"}""");
        Assert.Equal(NodeErrorReason.TokenMalformed,
            await ReasonOfAsync(Issuer.SignEncoded(Base64Url.EncodeToString(payload))));
    }

    [Theory]
    [InlineData("""{"kty": "RSA", "n": "not base64!", "e": "AQAB"}""")]
    [InlineData("""{"kty": "EC", "kid": {}}""")]
    [InlineData("""{"kty": "EC", "crv": "P-256", "x": "", "y": "AA"}""")]
    [InlineData("7")]
    public void A_malformed_key_does_not_hide_the_other_keys(string key) => Assert.Equal("one",
        Assert.Single(SigningKeys.Parse(Issuer.KeySet.Replace("[", $"[{key},", StringComparison.Ordinal))).Kid);

    [Fact]
    public async Task A_forged_unsigned_oversized_or_garbled_token_is_refused()
    {
        var valid = Issuer.Sign("ann");
        Assert.Equal(NodeErrorReason.TokenSignature, await ReasonOfAsync(new TestIssuer(Issuer.Url).Sign("ann")));
        Assert.Equal(NodeErrorReason.TokenUnsigned, await ReasonOfAsync(valid[..(valid.LastIndexOf('.') + 1)]));
        Assert.Equal(NodeErrorReason.TokenTooLarge, await ReasonOfAsync(valid + new string('A', 16 << 10)));
        foreach (var text in (string[])["..", "a.b.c", "e30.W10.AA", "e30.e30.e30.e30.e30", $"{valid}.AA"])
            Assert.Equal(NodeErrorReason.TokenMalformed, await ReasonOfAsync(text));
        var random = new Random(1);
        for (var i = 0; i < 200; i++)
        {
            var at = random.Next(valid.LastIndexOf('.'));
            var changed = (char)(valid[at] ^ random.Next(1, 64));
            Assert.NotNull(await ReasonOfAsync(valid[..at] + changed + valid[(at + 1)..]));
        }
    }

    [Fact]
    public async Task The_claims_of_an_unverified_token_are_not_expanded()
    {
        var members = string.Join(',', Enumerable.Range(0, 500).Select(i => $"\"{i}\":0"));
        var claims = $"{{\"{new string('n', 6000)}\":{{{members}}}}}";
        var text = Issuer.Sign("ann", claims, """{"kid":"two"}""");
        Assert.Equal(NodeErrorReason.TokenKeyUnknown, await ReasonOfAsync(text));
        var before = GC.GetAllocatedBytesForCurrentThread();
        var repeated = ReasonOfAsync(text);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 1 << 20);
        await repeated;
    }

    [Theory]
    [InlineData("sub", "ann", true)]
    [InlineData("sub", "an", false)]
    [InlineData("sub", "an*", true)]
    [InlineData("sub", "Ann", false)]
    [InlineData("groups", "ops", true)]
    [InlineData("kubernetes.io/namespace", "shop", true)]
    [InlineData("namespace", "shop", false)]
    [InlineData("scope", "write", true)]
    [InlineData("verified", "true", true)]
    [InlineData("absent", "*", false)]
    public async Task A_rule_matches_claims(string claim, string value, bool matches)
    {
        var users = TableOf(claim, value);
        var text = Issuer.Sign("ann", """
            {"groups": ["dev", "ops"], "kubernetes.io": {"namespace": "shop"}, "scope": "read write", "verified": true}
            """);
        var result = await TokenVerifier.VerifyAsync(text, users, DateTimeOffset.UtcNow);
        Assert.Equal(matches, result.Token!.IsAcceptedBy(users));
    }

    [Theory]
    [InlineData("[]", "expected a JSON Web Key Set")]
    [InlineData("{}", "expected a JSON Web Key Set")]
    [InlineData("""{"keys": [{"kty": "oct", "k": "AAAA"}, {"kty": "RSA", "n": "AQAB", "e": "AQAB"}]}""", "no signing")]
    [InlineData("""{"keys": [{"kty": "EC", "crv": "P-256", "x": "AA", "y": "AA", "d": "AA"}]}""", "a private key")]
    [InlineData("""{"keys":[{"kty":"EC","crv":"P-256","x":"AA","y":"AA","key_ops":["deriveKey"]}]}""", "no signing")]
    public void A_key_set_without_usable_public_keys_is_refused(string json, string message) => Assert.Contains(message,
        Assert.Throws<InvalidDataException>(() => SigningKeys.Parse(json)).Message, StringComparison.Ordinal);

    [Fact]
    public void A_full_issuer_replaces_only_an_idle_identity_and_never_reuses_its_id()
    {
        const uint Count = ExternalIdentities.PerIssuerMax;
        var state = new UsersState(Users.State) { LastUserId = Count };
        for (var id = 1u; id <= Count; id++)
            state.Identities.Add(new IdentityRecord { Name = $"sso:{id}", Id = id, SeenDay = 10 });
        var full = new UserTable(state).WithIdentity(new() { Name = "sso:1", SeenDay = 11 })!;
        Assert.Null(full.WithIdentity(new() { Name = "sso:new", SeenDay = 11 }));

        var later = full.WithIdentity(new() { Name = "sso:new", SeenDay = 12 })!;
        uint?[] ids = [.. ((string[])["sso:1", "sso:2", "sso:new"]).Select(name => later.FindIdentity(name)?.Id)];
        Assert.Equal([1, null, Count + 1], ids);
        var moved = new IssuerRecord(later.State.Issuers[0]) { Url = "https://other.test" };
        Assert.Empty(later.After(new ChangeUsers { Issuers = { moved } }).State.Identities);
    }

    [Fact]
    public async Task The_audit_log_and_the_rate_limits_know_an_identity_by_name()
    {
        var caller = Caller.Of((await TokenVerifier.VerifyAsync(Issuer.Sign("ann"), Users, default)).Token!, "");
        var request = new AccessRequest("put", Scope.Keys) { Operations = 1_000_000 };
        Assert.Contains("""
            "user":"sso:ann","by":"token"
            """, Encoding.UTF8.GetString(new AuditLine(caller, request, [], null).ToJson(default, 1)),
            StringComparison.Ordinal);
        var limiter = new UserRateLimiter(new BootTimeSource());
        limiter.Change(new KvStoreServerOptions { SharesOfUsers = "sso:ann=1/0" });
        limiter.Admit(caller, request);
        Assert.Equal(NodeErrorCode.ResourceExhausted, limiter.Admit(caller, request)?.Code);
    }

    [Fact]
    public async Task Ever_new_identities_fill_neither_the_metrics_nor_the_rate_limits()
    {
        var caller = Caller.Of((await TokenVerifier.VerifyAsync(Issuer.Sign("ann"), Users, default)).Token!, "");
        var request = new AccessRequest("put", Scope.Keys) { Operations = 1_000_000 };
        var limiter = new UserRateLimiter(new BootTimeSource());
        limiter.Change(new KvStoreServerOptions { ShareOperationsPerSecond = 1 });
        for (var i = 0; i < 2 * UserRateLimiter.LabelsMax; i++)
            for (var call = 0; call < 2; call++) limiter.Admit(Identity(i), request);
        Assert.Equal(UserRateLimiter.LabelsMax + 1, limiter.MeasureRefusals().Count());
        for (var i = 0; i < UserRateLimiter.BucketsMax; i++) limiter.ChargeResponse(Identity(i), 0);
        Assert.Null(limiter.Check(Identity(0)));

        Caller Identity(int number) => caller with { Name = $"sso:{number}" };
    }

    private static UserTable TableOf(string claim, string value) =>
        UserTable.Empty.After(new ChangeUsers { Issuers = { Issuer.RecordOf("sso", "admin", claim, value) } });

    private static async Task<NodeErrorReason?> ReasonOfAsync(string text) =>
        (await TokenVerifier.VerifyAsync(text, Users, DateTimeOffset.UtcNow)).Refusal?.Reason;
}
