using System.Buffers.Text;
using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.RegularExpressions;

namespace KvStore.Jepsen.Requests.Generation;

/// <summary>
/// The ordinary values of request fields, by field name. The pools are small, so that requests collide. A field that is
/// not listed gets the values that responses had under its name, or a small number.
/// </summary>
internal static partial class Vocabulary
{
    /// <summary>Stands for the parameters of an HTTP route, where the name of a message is expected.</summary>
    public const string Parameters = "parameters";

    public const string Password = "password-1";
    public const string TraceParent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

    private static readonly ConcurrentDictionary<string, string> Terms = new();
    private static readonly string[]
        Names = ["a", "a", "a", "a", "b", "root", new('n', 63)],
        Prefixes = ["files/", "files/", "files/", "a/", "z/"],
        Keys = [.. from prefix in Prefixes from rest in new[] { "1", "2", "x/3", new('é', 60) } select prefix + rest],
        Texts = ["x", new('f', 64), new('€', 300)],
        Scalars = [.. Texts, "1", "-2.5", "true", "2030-01-01T00:00:00Z", "0198c5a2-7b1e-7c3d-9f00-5a6b7c8d9e0f"],
        Documents = [.. Texts.SelectMany(text => new[]
        {
            $$"""{"text":"{{text}}"}""",
            $$"""{"text":"{{text}}","n":{{text.Length}},"tags":["x","{{text}}"],"at":"{{Scalars[^2]}}"}""",
        })],
        Pointers = ["/text", "/text", "/n", "/tags", "/at", "/tags/0"];

    /// <summary>Maps the terms of fields that hold the same kind of value to one of them.</summary>
    private static readonly Dictionary<string, string> Synonyms = Expand<string>(
        ("groupid targetgroup", "group"), ("otherrangeid", "rangeid"), ("leases sourcelease", "lease"),
        ("targetnode targetid memberid lostnodes kvstorenode", "nodeid"), ("fencetoken", "token"), ("next", "resume"),
        ("modrevision createrevision expectedmodrevision fromrevision startrevision unchangedsince savedrevision",
            "revision"),
        ("ifmatch ifnonematch", "etag"), ("unchanged", "readtoken"), ("expectedstep", "step"),
        ("expectedfence kvstorefollowerfence", "fence"), ("kvstorewatchgroup", "group"), ("lock fencelock", "name"),
        ("kvstoreclusterid", "clusterid"), ("nearkey pendingkeys", "key"), ("timetolivems", "ttlms"));

    private static readonly Dictionary<string, string[]> Pools = Expand<string[]>(
        ("keyspace keyspaces furtherkeyspaces keptkeyspaces abandonedkeyspaces",
            ["default", "default", "default", "default", "default", "a", "a", "b", "etcd", "system"]),
        ("name user role roles issuer queue source audience zone region leaderregions readregions", Names),
        ("key", Keys), ("prefix", Prefixes), ("start", ["a/", "files/", "files/2"]),
        ("end rangeend", ["files0", "files/3", "z0", "\0"]), ("delimiter", ["/"]), ("jobid", ["j1", "j2"]),
        ("segments", ["0", "0", "0", "1", "2"]), ("subprefix", ["", "", "", "3"]),
        ("value values newvalue expected payload body", [.. Documents, .. Documents, "1", "-5", "x"]),
        ("literal eq gt ge lt le startswith reason label", Scalars),
        ("json", [.. Texts.Select(text => $"\"{text}\""), "1", "null"]), ("pointer", Pointers),
        ("jsonmergepatch mergepatch", [.. Documents, """{"text":null}"""]),
        ("jsonpatch", [.. from op in "add remove replace move copy test".Split() from path in Pointers
            select $$"""[{"op":"{{op}}","path":"{{path}}","from":"/text","value":"{{Texts[1]}}"}]"""]),
        ("ttlms initialttlms windowms", ["1000", "5000", "60000", "60000"]), ("ttl ttlseconds", ["2", "60"]),
        ("waitms", ["0", "20", "100"]), ("quotabytes", ["0", "2000", "1000000000"]),
        ("maxattempts sequence idempotencysequence", ["1", "1", "2", "3"]), ("lowestawaited", ["1"]),
        ("idempotencykey", [.. Enumerable.Range(0, 50).Select(number => $"key-{number}")]),
        ("cron", ["* * * * *", "* * * * * *", "30 2 * * *", "0 0 29 2 *", "0 0 31 2 *", "*/7 1-3 L * 1#5", "@daily"]),
        ("timezone", ["UTC", "Europe/Berlin", "Europe/Dublin", "Australia/Lord_Howe", "Pacific/Apia"]),
        ("atms notbeforems", ["1", "1000", "4102444800000"]),
        ("password", [Password, Password, "password-2"]), ("traceparent", [TraceParent]), ("tracestate", ["a=b"]),
        ("hashedpassword passwordhash", ["$2a$04$" + new string('e', 53)]), ("prefer", ["return=minimal"]),
        ("filecontainingsymbol", ["kvstore.v1.Kv"]), ("keys", [NewKeySet()]),
        ("certificate authorities", [NewCertificate()]));

    /// <summary>The fields that most requests need, as terms or as MESSAGE.TERM.</summary>
    private static readonly HashSet<string> Usual =
    [
        .. ("key name value index definition fields pointer success then puts operations batches records leader "
            + "intervals jobid rangeid epoch sessiongroup sessionindex sequence "
            + "IndexName.keyspace WatchCreate.keyspace Permission.keyspace SnapshotRequest.keyspace "
            + "password role token receipt clientaddress peeraddress url audience cron rule claims permissions rights "
            + "IndexName.prefix AcquireLockRequest.lease LeaseGrantRequest.ttlms LeaseTimeToLiveRequest.lease "
            + "Batch.route Batch.lowestawaited Operation.id LeaseRevokeRequest.lease LeaseKeepAliveRequest.lease "
            + "WatchCreate.watchid ReadRangeRequest.route ReadRangeRequest.revision ReadChangesRequest.route "
            + "HoldHistoryRequest.route HoldHistoryRequest.log HoldHistoryRequest.run HoldHistoryRequest.begin "
            + "Issuer.keys ClusterRole.kind ClusterRole.fence LoadRecordsRequest.id CompleteMigrationRequest.id "
            + "Append.prefix ReadChangesRequest.through").Split(),
    ];

    /// <summary>Returns the name under which all APIs share a field's values.</summary>
    public static string TermOf(string field) => Terms.GetOrAdd(field, static field =>
    {
        var term = string.Concat(field.ToLowerInvariant().Where(char.IsAsciiLetterOrDigit)).Replace("base64", "");
        return Synonyms.GetValueOrDefault(term, term);
    });

    public static bool IsUsual(string message, string term, int depth) =>
        message != Parameters && (Usual.Contains(term) || Usual.Contains($"{message}.{term}")
            || ((term, depth) is ("keyspace", 0) && !message.StartsWith("Lease", StringComparison.Ordinal)));

    /// <summary>Whether the message needs one of its optional fields.</summary>
    public static bool IsChoice(string message) => message is "Update" or "UpdateOperation";

    /// <summary>Whether the field is valid only with a value from a closely related call.</summary>
    public static bool IsContinuation(string term) =>
        term is "cursor" or "resume" or "reservation" or "readtoken" or "lasteventid" or "after" or "fence";

    /// <summary>Whether the field names what a call acts on, so that the next call of a sequence repeats it.</summary>
    public static bool Identifies(string term) =>
        !HasPool(term) || term is "keyspace" or "name" or "prefix" or "key" or "user" or "role" or "jobid";

    public static bool HasPool(string term) => Pools.ContainsKey(term);

    public static byte[] Pick(string term, Random random)
    {
        var text = random.Pick(Pools.GetValueOrDefault(term) ?? ["1", "1", "2", "3", "10"]);
        return term == "certificate"
            ? Convert.FromBase64String(text[PemEncoding.Find(text).Base64Data]) : Encoding.UTF8.GetBytes(text);
    }

    /// <summary>
    /// Whether a node might connect to the field's value or open it as a file. An export of the users, in
    /// <c>content</c>, includes the URLs of issuers. Such values are never mutated.
    /// </summary>
    public static bool IsLocation(string term) => LocationTerm().IsMatch(term);

    /// <summary>Returns a reserved loopback port, or a text from which no host and port can be read.</summary>
    public static string PickLocation(string term, IReadOnlyList<int> reservedPorts, bool isValid, Random random)
    {
        var scheme = term.EndsWith("address", StringComparison.Ordinal) ? "" : random.Pick(["http://", "https://"]);
        return isValid ? $"{scheme}127.0.0.1:{random.Pick(reservedPorts)}"
            : random.Pick(["", "[", $"{scheme}127.0.0.1:65536", $"{scheme}127.0.0.1:x", $"{scheme}127.0.0.1:-1"]);
    }

    public static T Pick<T>(this Random random, IReadOnlyList<T> choices) => choices[random.Next(choices.Count)];

    private static Dictionary<string, T> Expand<T>(params (string Terms, T Value)[] rows) =>
        rows.SelectMany(row => row.Terms.Split(), (row, term) => (term, row.Value)).ToDictionary();

    private static string NewKeySet()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var point = key.ExportParameters(includePrivateParameters: false).Q;
        var (x, y) = (Base64Url.EncodeToString(point.X), Base64Url.EncodeToString(point.Y));
        return $$"""{"keys":[{"kty":"EC","crv":"P-256","kid":"a","x":"{{x}}","y":"{{y}}"}]}""";
    }

    private static string NewCertificate()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var certificate = new CertificateRequest("CN=a", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(7));
        return certificate.ExportCertificatePem();
    }

    [GeneratedRegex("(address|addresses|url|uri|endpoint|host|location|path|file|directory|^content)s?$")]
    private static partial Regex LocationTerm();
}
