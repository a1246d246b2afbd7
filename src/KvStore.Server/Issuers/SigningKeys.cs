using System.Text.Json;
using System.Text.Json.Nodes;
using KvStore.StateMachine.Protos.Commands;
using Microsoft.IdentityModel.Tokens;

namespace KvStore.Server.Issuers;

/// <summary>Converts between JSON Web Keys (RFC 7517) and their stored form, which has only public members.</summary>
internal static class SigningKeys
{
    /// <summary>A symmetric algorithm is never accepted, because an issuer's keys are public.</summary>
    public static readonly string[] Algorithms =
        ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512"];

    /// <summary>This limit keeps a faulty issuer from filling the user table.</summary>
    public const int SetBytesMax = 64 << 10;
    private const int RsaBitsMin = 2048;

    /// <summary>Returns the usable keys of a set, which must have at least one.</summary>
    /// <exception cref="InvalidDataException">The text is not a key set, or has no usable key.</exception>
    public static List<SigningKeyRecord> Parse(string json) => UsableIn(json) is [_, ..] keys ? keys
        : throw new InvalidDataException(
            $"the key set has no signing key that is an RSA key of at least {RsaBitsMin} bits or an ECDSA key");

    /// <summary>Returns the usable keys of a set in order of their ids, so that equal sets compare equal.</summary>
    /// <exception cref="InvalidDataException">The text is not a set of public keys.</exception>
    public static List<SigningKeyRecord> UsableIn(string json)
    {
        List<SigningKeyRecord> keys =
            [.. MembersOf(json).Select(UsableKeyIn).OfType<SigningKeyRecord>()
                .OrderBy(key => key.Kid, StringComparer.Ordinal)];
        return keys.Sum(key => key.CalculateSize()) <= SetBytesMax ? keys
            : throw new InvalidDataException($"the keys exceed the limit of {SetBytesMax >> 10} KiB");
    }

    public static string Format(IEnumerable<SigningKeyRecord> keys) =>
        new JsonObject { ["keys"] = new JsonArray([.. keys.Select(JsonOf)]) }.ToJsonString();

    public static JsonWebKey ToSecurityKey(SigningKeyRecord key) => new(JsonOf(key).ToJsonString());

    private static List<string> MembersOf(string json)
    {
        try
        {
            using var set = JsonDocument.Parse(json);
            var keys = set.RootElement.EnumerateObject()
                .Last(member => member.Name.Equals("keys", StringComparison.OrdinalIgnoreCase));
            return [.. keys.Value.EnumerateArray().Select(key => key.GetRawText())];
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            throw new InvalidDataException("expected a JSON Web Key Set, such as {\"keys\": [...]}", e);
        }
    }

    /// <summary>
    /// Returns null for a malformed key, as RFC 7517 recommends. Refusing its whole set would keep withdrawn keys in
    /// use.
    /// </summary>
    private static SigningKeyRecord? UsableKeyIn(string json)
    {
        try
        {
            var key = new JsonWebKey(json);
            if (!string.IsNullOrEmpty(key.D))
                throw new InvalidDataException("the key set contains a private key; supply only the public keys");
            return IsUsable(key) ? RecordOf(key) : null;
        }
        catch (Exception e) when (e is ArgumentException or FormatException or JsonException)
        {
            return null;
        }
    }

    private static bool IsUsable(JsonWebKey key) => key.Use is null or "sig"
        && (key.KeyOps.Count == 0 || key.KeyOps.Contains("verify"))
        && (key.Alg is null || Algorithms.Contains(key.Alg))
        && key is { Kty: "RSA", N: not null, E.Length: > 0, KeySize: >= RsaBitsMin }
            or { Kty: "EC", Crv: "P-256" or "P-384" or "P-521", X.Length: > 0, Y.Length: > 0 };

    private static SigningKeyRecord RecordOf(JsonWebKey key) => new()
    {
        Kid = key.Kid ?? "", Kty = key.Kty, Alg = key.Alg ?? "", N = key.N ?? "", E = key.E ?? "", Crv = key.Crv ?? "",
        X = key.X ?? "", Y = key.Y ?? "",
    };

    private static JsonObject JsonOf(SigningKeyRecord key)
    {
        (string Name, string Value)[] members =
        [
            ("kid", key.Kid), ("kty", key.Kty), ("alg", key.Alg), ("n", key.N), ("e", key.E), ("crv", key.Crv),
            ("x", key.X), ("y", key.Y),
        ];
        return new JsonObject(members.Where(member => member.Value.Length > 0)
            .Select(member => KeyValuePair.Create<string, JsonNode?>(member.Name, member.Value)));
    }
}
