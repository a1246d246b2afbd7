using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using KvStore.Server.Issuers;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Fixtures;

/// <summary>Signs tokens, including invalid ones, without the library that verifies them.</summary>
internal sealed class TestIssuer(string url, TimeProvider? clock = null, string keyId = "one")
{
    public const string Audience = "kvstore";
    public static readonly TimeSpan Lifetime = TimeSpan.FromMinutes(30);

    private readonly ECParameters _key = CreateKey();

    public string Url => url;

    public string KeySet => $$"""
        {"keys": [{"kty": "EC", "crv": "P-256", "kid": "{{keyId}}", "x": "{{Base64Url.EncodeToString(_key.Q.X)}}",
            "y": "{{Base64Url.EncodeToString(_key.Q.Y)}}"}]}
        """;

    /// <summary>
    /// Returns the record that the cluster would store for this issuer. The record has one rule, which grants
    /// <paramref name="role"/> to tokens in which <paramref name="claim"/> equals <paramref name="value"/>.
    /// </summary>
    public IssuerRecord RecordOf(string name, string role, string claim, string value) => new()
    {
        Name = name, Url = url, Audience = Audience, NameClaim = "sub", Keys = { SigningKeys.Parse(KeySet) },
        Rules =
        {
            new IssuerRuleRecord
            {
                Role = role, Conditions = { new ClaimConditionRecord { Claim = claim, Value = value } },
            },
        },
    };

    /// <param name="claims">A JSON object whose members override the default claims. A null member removes the
    /// claim.</param>
    /// <param name="header">A JSON object that overrides the token's default header in the same way.</param>
    public string Sign(string subject, string claims = "{}", string header = "{}")
    {
        var expiry = ((clock ?? TimeProvider.System).GetUtcNow() + Lifetime).ToUnixTimeSeconds();
        return SignEncoded(
            Encode(new() { ["iss"] = url, ["aud"] = Audience, ["sub"] = subject, ["exp"] = expiry }, claims), header);
    }

    /// <summary>Signs a payload that is already encoded, and need not be well-formed.</summary>
    public string SignEncoded(string payload, string header = "{}")
    {
        var signed = $"{Encode(new() { ["alg"] = "ES256", ["kid"] = keyId }, header)}.{payload}";
        using var key = ECDsa.Create(_key);
        var signature = key.SignData(Encoding.ASCII.GetBytes(signed), HashAlgorithmName.SHA256);
        return $"{signed}.{Base64Url.EncodeToString(signature)}";
    }

    private static string Encode(JsonObject members, string changes)
    {
        foreach (var (name, value) in JsonNode.Parse(changes)!.AsObject())
        {
            if (value is null) members.Remove(name);
            else members[name] = value.DeepClone();
        }
        return Base64Url.EncodeToString(Encoding.UTF8.GetBytes(members.ToJsonString()));
    }

    private static ECParameters CreateKey()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        return key.ExportParameters(includePrivateParameters: true);
    }
}
