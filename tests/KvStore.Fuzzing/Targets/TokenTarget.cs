using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using KvStore.Server.Accounts;
using KvStore.Server.Issuers;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Protos.State;
using KvStore.StateMachine.Users;

namespace KvStore.Fuzzing.Targets;

/// <summary>
/// The tokens of identity providers, their key sets, and the cluster's own tokens. The lines of an input are a header,
/// claims and optionally a key set, from which the target makes a signed token. The input is also read as it is.
/// </summary>
internal sealed class TokenTarget : FuzzTarget
{
    private const string Url = "https://issuer.test";
    private const string Header = """{"alg":"ES256","kid":"one","typ":"JWT"}""";
    private const string Claims = $$"""{"iss":"{{Url}}","aud":"kvstore","sub":"ann","exp":2000,"nbf":900}""";

    private static readonly DateTimeOffset Now = DateTimeOffset.FromUnixTimeSeconds(1000);
    private static readonly byte[] Secret = SHA256.HashData("fuzz"u8);
    private static readonly ECDsa Key =
        ECDsa.Create(new ECParameters { Curve = ECCurve.NamedCurves.nistP256, D = Secret });
    private static readonly ECPoint Point = Key.ExportParameters(includePrivateParameters: false).Q;
    private static readonly Tokens OwnTokens = new(new FixedClock());

    private static readonly string KeySet = $$"""{"keys":[{"kty":"EC","crv":"P-256","kid":"one","use":"sig","x":"{{
        Base64Url.EncodeToString(Point.X)}}","y":"{{Base64Url.EncodeToString(Point.Y)}}","key_ops":["verify"]}]}""";

    public override IEnumerable<byte[]> Seeds => new[]
    {
        $"{Header}\n{Claims}",
        $"{Header}\n{Claims}\n{KeySet}",
        $$$"""
        {"alg":"ES256"}
        {"iss":"{{{Url}}}","aud":["a","kvstore"],"sub":"b","exp":2e3,"scope":"r w","events":{"a":{"b":[1,true]}} }
        """,
        OwnTokens.Make("ann", stamp: 1, Secret),
    }.Select(Bytes);

    public override string[] Words =>
    [
        .. "alg kid typ crit cty enc zip x5t x5c jwk iss aud sub exp nbf iat jti azp client_id none RS256 RSA n e d"
            .Split(' ').Select(name => $"\"{name}\""),
        $"\"{new string('w', 344)}\"", "e30.", $"{Base64Url.EncodeToString(Bytes(Header))}.e30.AA",
    ];

    public override bool Run(byte[] input)
    {
        var (header, rest) = SplitLine(input);
        var (claims, keySet) = SplitLine(rest);
        var keys = Unless<InvalidDataException, List<SigningKeyRecord>>(
            () => SigningKeys.UsableIn(keySet.Length == 0 ? KeySet : Encoding.UTF8.GetString(keySet))) ?? [];
        if (keySet.Length > 0) Assert.Equal(keys, SigningKeys.UsableIn(SigningKeys.Format(keys)));
        var issuer =
            new IssuerRecord { Name = "sso", Url = Url, Audience = "kvstore", NameClaim = "sub", Keys = { keys } };
        var users = new UserTable(new UsersState { Issuers = { issuer } });

        var text = Encoding.UTF8.GetString(input);
        Assert.Null(Verify(text, users));
        if (OwnTokens.Read(text, Secret) is var (name, stamp))
        {
            Assert.Equal(("ann", 1UL), (name, stamp));
            return true;
        }
        if (OwnTokens.Read(OwnTokens.Make(text, stamp: 2, Secret), Secret) is { } own) Assert.Equal((text, 2UL), own);

        var signed = $"{Base64Url.EncodeToString(header)}.{Base64Url.EncodeToString(claims)}";
        var signature = Base64Url.EncodeToString(Key.SignData(Bytes(signed), HashAlgorithmName.SHA256));
        if (Verify($"{signed}.{signature}", users) is not { } token) return false;
        var json = JsonElement.Parse(claims);
        Assert.Equal(Url, json.GetProperty("iss").GetString());
        Assert.True(double.Parse(json.GetProperty("exp").ToString()) > Now.ToUnixTimeSeconds());
        if (json.TryGetProperty("sub", out var subject) && subject.ValueKind == JsonValueKind.String)
            Assert.Equal($"sso:{subject}", token.Name);
        Assert.NotNull(token.RefusalIn(users));
        return true;
    }

    private static VerifiedToken? Verify(string text, UserTable users)
    {
        var result = TokenVerifier.VerifyAsync(text, users, Now).GetAwaiter().GetResult();
        Assert.NotEqual(result.Token is null, result.Refusal is null);
        return result.Token;
    }

    private sealed class FixedClock : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => Now;
    }
}
