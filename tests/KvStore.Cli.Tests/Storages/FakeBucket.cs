using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using KvStore.Backup.Storage;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.WebUtilities;

namespace KvStore.Cli.Tests.Storages;

/// <summary>
/// A fake S3 store on loopback that injects faults on demand. It lists one name per page, and rejects trailing
/// checksums.
/// </summary>
internal sealed class FakeBucket : IAsyncDisposable
{
    private readonly SortedDictionary<string, byte[]> _objects = new(StringComparer.Ordinal);
    /// <summary>The version ids of each key, oldest first. The id of a delete marker begins with "marker".</summary>
    private readonly SortedDictionary<string, List<string>> _versions = new(StringComparer.Ordinal);
    private readonly WebApplication _app;
    private int _lastVersion;

    public FakeBucket()
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        _app = builder.Build();
        _app.Run(AnswerAsync);
    }

    public bool LacksConditions { get; set; }

    /// <summary>
    /// Whether the store ignores If-Match and If-None-Match, and so accepts a write whose condition does not hold.
    /// </summary>
    public bool IgnoresConditions { get; set; }

    /// <summary>The number of following writes that are answered with 409 ConditionalRequestConflict.</summary>
    public int WritesToConflict { get; set; }

    /// <summary>
    /// The maximum number of versions per object, or null to disable versioning. Like MinIO, the store refuses a write
    /// that would exceed the limit.
    /// </summary>
    public int? VersionsMax { get; set; }

    /// <summary>Whether the store refuses to delete object versions, with 403 AccessDenied.</summary>
    public bool ProtectsVersions { get; set; }

    /// <summary>The warnings that were reported by any <c>S3Storage</c> returned from <see cref="Open"/>.</summary>
    public ConcurrentQueue<string> Warnings { get; } = new();

    /// <summary>Whether the next write takes effect but is answered with an error.</summary>
    public bool FailsAfterWrite { get; set; }

    public bool CutsAnswers { get; set; }

    /// <summary>Whether the store answers 412 to a quoted ETag in If-Match, as Ceph RGW does.</summary>
    public bool ExpectsUnquotedTags { get; set; }

    /// <summary>The number of following overwrites that are answered with 429.</summary>
    public int WritesToThrottle { get; set; }

    /// <summary>
    /// The only session token that the store accepts, or null to accept any. Other tokens count as expired. The fake
    /// Security Token Service (STS) issues this token in exchange for a web identity token with the same text.
    /// </summary>
    public string? ValidToken { get; set; }

    /// <summary>
    /// If set, the store answers every request with this HTTP status and S3 error code. It reports its region as
    /// eu-west-1.
    /// </summary>
    public (int Status, string Code)? Refusal { get; set; }

    /// <summary>Selects the keys that cannot be written.</summary>
    public Func<string, bool> RejectsWritesTo { get; set; } = _ => false;

    /// <summary>The key of each PUT that succeeded.</summary>
    public ConcurrentQueue<string> Writes { get; } = new();

    public string Endpoint => _app.Urls.Single();

    public Task StartAsync() => _app.StartAsync();

    public S3Storage Open(TimeProvider time) => new(new S3Bucket(S3Settings.Read("s3://bucket/in", name => name switch
    {
        "AWS_ENDPOINT_URL" => Endpoint,
        "AWS_ACCESS_KEY_ID" or "AWS_SECRET_ACCESS_KEY" => "example",
        _ => null,
    })), time, Warnings.Enqueue);

    public List<string> VersionsOf(string key)
    {
        lock (_objects) return [.. _versions.GetValueOrDefault(key) ?? []];
    }

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    private async Task AnswerAsync(HttpContext call)
    {
        using var sent = new MemoryStream();
        await call.Request.Body.CopyToAsync(sent);
        byte[] body;
        lock (_objects) (call.Response.StatusCode, body) = Answer(call, sent.ToArray());
        call.Response.ContentLength = body.Length;
        await call.Response.Body.WriteAsync(CutsAnswers ? body[..^1] : body);
    }

    private (int, byte[]) Answer(HttpContext call, byte[] sent)
    {
        if (call.Request.Method == "POST") return AssumeRole(Encoding.UTF8.GetString(sent));
        if (Refusal is var (status, code))
        {
            call.Response.Headers["x-amz-bucket-region"] = "eu-west-1";
            return Error(status, code);
        }
        if (ValidToken is not null && call.Request.Headers["x-amz-security-token"] != ValidToken)
            return Error(400, "ExpiredToken");
        var (key, headers) = (call.Request.Path.Value!["/bucket".Length..].TrimStart('/'), call.Request.Headers);
        var query = call.Request.Query;
        if (key == "") return (200, query.ContainsKey("versions") ? ListVersions(query) : List(query));
        if (call.Request.Method == "DELETE" && VersionsMax is not null) return DeleteVersioned(call, key);
        var there = _objects.GetValueOrDefault(key);
        if (call.Request.Method != "PUT")
        {
            if (there is null) return Error(404, "NoSuchKey");
            if (call.Request.Method == "DELETE" && _objects.Remove(key)) return (200, []);
            call.Response.Headers.ETag = TagOf(there);
            if (VersionsMax is not null) call.Response.Headers["x-amz-version-id"] = _versions[key][^1];
            return (200, there);
        }
        if (headers.ContainsKey("x-amz-trailer")
            || (LacksConditions && headers.IfMatch.Count + headers.IfNoneMatch.Count > 0))
            return Error(501, "NotImplemented");
        if (RejectsWritesTo(key)) return Error(409, "OperationAborted");
        if (there is not null && WritesToThrottle > 0)
        {
            WritesToThrottle--;
            return Error(429, "TooManyRequests");
        }
        if (WritesToConflict > 0)
        {
            WritesToConflict--;
            return Error(409, "ConditionalRequestConflict");
        }
        var expected = there is null ? null : ExpectsUnquotedTags ? TagOf(there).Trim('"') : TagOf(there);
        if (!IgnoresConditions && ((headers.IfNoneMatch == "*" && there is not null)
            || (headers.IfMatch.Count > 0 && headers.IfMatch != expected)))
            return Error(412, "PreconditionFailed");
        if (VersionsOf(key).Count >= VersionsMax) return Error(400, "MaxVersionsExceeded");
        if (VersionsMax is not null) AddVersion(call, key, "version");
        call.Response.Headers.ETag = TagOf(_objects[key] = sent);
        Writes.Enqueue(key);
        if (!FailsAfterWrite) return (200, []);
        FailsAfterWrite = false;
        return Error(500, "InternalError");
    }

    private void AddVersion(HttpContext call, string key, string kind)
    {
        var id = $"{kind}-{++_lastVersion}";
        _versions[key] = [.. VersionsOf(key), id];
        call.Response.Headers["x-amz-version-id"] = id;
    }

    private (int, byte[]) DeleteVersioned(HttpContext call, string key)
    {
        if (call.Request.Query["versionId"] is not [{ } id])
        {
            _objects.Remove(key);
            AddVersion(call, key, "marker");
            return (200, []);
        }
        if (ProtectsVersions) return Error(403, "AccessDenied");
        // Refuse to delete the newest version. In a real store, that would lose the object's content or undo its
        // deletion.
        if (_versions[key] is [.., var newest] all && id == newest && (all.Count > 1 || _objects.ContainsKey(key)))
            return Error(400, "TheCurrentVersionWouldChange");
        _versions[key].Remove(id);
        return (200, []);
    }

    /// <summary>Lists the first page of versions, by key and then newest first.</summary>
    private byte[] ListVersions(IQueryCollection query)
    {
        var listed = _versions.Where(key => key.Key.StartsWith(query["prefix"].ToString(), StringComparison.Ordinal))
            .SelectMany(key => Enumerable.Reverse(key.Value).Select((id, age) =>
            {
                var kind = id.StartsWith("marker", StringComparison.Ordinal) ? "DeleteMarker" : "Version";
                return $"<{kind}><Key>{key.Key}</Key><VersionId>{id}</VersionId>"
                    + $"<IsLatest>{(age == 0 ? "true" : "false")}</IsLatest></{kind}>";
            }));
        var page = listed.Take(int.Parse(query["max-keys"].ToString(), CultureInfo.InvariantCulture));
        return Encoding.UTF8.GetBytes($"<ListVersionsResult>{string.Concat(page)}</ListVersionsResult>");
    }

    private (int, byte[]) AssumeRole(string form) =>
        QueryHelpers.ParseQuery(form)["WebIdentityToken"] != ValidToken
            ? (400, "<ErrorResponse><Error><Code>InvalidIdentityToken</Code></Error></ErrorResponse>"u8.ToArray())
            : (200, Encoding.UTF8.GetBytes(
                "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>"
                + "<AccessKeyId>a</AccessKeyId><SecretAccessKey>b</SecretAccessKey>"
                + $"<SessionToken>{ValidToken}</SessionToken></Credentials></AssumeRoleWithWebIdentityResult>"
                + "</AssumeRoleWithWebIdentityResponse>"));

    private byte[] List(IQueryCollection query)
    {
        var prefix = query["prefix"].ToString();
        var page = int.Parse("0" + query["continuation-token"], CultureInfo.InvariantCulture);
        var entries = _objects.Keys.Where(key => key.StartsWith(prefix, StringComparison.Ordinal))
            .Select(key => key.IndexOf('/', prefix.Length) is >= 0 and var end
                ? $"<CommonPrefixes><Prefix>{key[..end]}/</Prefix></CommonPrefixes>"
                : $"<Contents><Key>{key}</Key><Size>{_objects[key].Length}</Size></Contents>").Distinct().ToList();
        var more = page + 1 < entries.Count
            ? $"<IsTruncated>true</IsTruncated><NextContinuationToken>{page + 1}</NextContinuationToken>" : "";
        return Encoding.UTF8.GetBytes($"<ListBucketResult>{more}{entries.ElementAtOrDefault(page)}</ListBucketResult>");
    }

    private static string TagOf(byte[] content) => $"\"{Convert.ToHexStringLower(MD5.HashData(content))}\"";

    private static (int, byte[]) Error(int status, string code) =>
        (status, Encoding.UTF8.GetBytes($"<Error><Code>{code}</Code><Message>{code}</Message></Error>"));
}
