using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using KvStore.Backup.Storage;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;

namespace KvStore.Cli.Tests.Storages;

/// <summary>
/// An S3 store on loopback with the faults that a real one does not show on demand. It lists one name a page, and
/// refuses checksums behind a body.
/// </summary>
internal sealed class FakeBucket : IAsyncDisposable
{
    private readonly SortedDictionary<string, byte[]> _objects = new(StringComparer.Ordinal);
    private readonly WebApplication _app;

    public FakeBucket()
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        _app = builder.Build();
        _app.Run(AnswerAsync);
    }

    public bool LacksConditions { get; set; }

    /// <summary>The next write takes effect and is answered with an error.</summary>
    public bool FailsAfterWrite { get; set; }

    public bool CutsAnswers { get; set; }

    public Task StartAsync() => _app.StartAsync();

    public S3Storage Open(TimeProvider time) => new(new S3Bucket(S3Settings.Read("s3://bucket/in", name => name switch
    {
        "AWS_ENDPOINT_URL" => _app.Urls.Single(),
        "AWS_ACCESS_KEY_ID" or "AWS_SECRET_ACCESS_KEY" => "example",
        _ => null,
    })), time);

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
        var (key, headers) = (call.Request.Path.Value!["/bucket".Length..].TrimStart('/'), call.Request.Headers);
        if (key == "") return (200, List(call.Request.Query));
        var there = _objects.GetValueOrDefault(key);
        if (call.Request.Method != "PUT")
        {
            if (there is null) return Error(404, "NoSuchKey");
            if (call.Request.Method == "DELETE" && _objects.Remove(key)) return (200, []);
            call.Response.Headers.ETag = TagOf(there);
            return (200, there);
        }
        if (headers.ContainsKey("x-amz-trailer")
            || (LacksConditions && headers.IfMatch.Count + headers.IfNoneMatch.Count > 0))
            return Error(501, "NotImplemented");
        if ((headers.IfNoneMatch == "*" && there is not null)
            || (headers.IfMatch.Count > 0 && (there is null || headers.IfMatch != TagOf(there))))
            return Error(412, "PreconditionFailed");
        call.Response.Headers.ETag = TagOf(_objects[key] = sent);
        if (!FailsAfterWrite) return (200, []);
        FailsAfterWrite = false;
        return Error(500, "InternalError");
    }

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
