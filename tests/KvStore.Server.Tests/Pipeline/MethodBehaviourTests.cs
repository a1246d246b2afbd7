using System.Runtime.CompilerServices;
using Grpc.Core;
using KvStore.Node;
using KvStore.Raft;
using KvStore.Server.Access;
using KvStore.Server.Audit;
using KvStore.Server.Configuration;
using KvStore.Server.Etcd;
using KvStore.Server.Etcd.Metrics;
using KvStore.Server.Forwarding;
using KvStore.Server.Grpc;
using KvStore.Server.Guards;
using KvStore.Server.Http;
using KvStore.Server.Methods;
using KvStore.Server.Overload;
using KvStore.Server.Pipeline;
using KvStore.Server.RateLimits;
using KvStore.Server.Requests;
using KvStore.Server.Session;
using KvStore.Server.Telemetry;
using KvStore.Server.Time;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Server.Tests.Pipeline;

/// <summary>
/// Compares how the pipeline treats each gRPC method and HTTP route with the golden file methods.txt.
/// KVSTORE_REWRITE=1 regenerates the file.
/// </summary>
public sealed class MethodBehaviourTests : IDisposable
{
    private static readonly Caller App = new(CallerKind.Certificate, "app", "127.0.0.1");

    private readonly DirectoryInfo _audit = Directory.CreateTempSubdirectory("kvstore-methods-");

    public void Dispose() => _audit.Delete(recursive: true);

    [Fact]
    public async Task Every_method_and_route_has_the_reviewed_behaviour()
    {
        List<string> lines = [];
        foreach (var method in MethodTable.All.OrderBy(method => method.FullName, StringComparer.Ordinal))
            lines.Add(LineOf(method, [.. AccessOf(method), await TimeLimitOf(method), .. StagesOf(method)]));
        foreach (var route in HttpRoutes.Served.OrderBy(route => route.Name, StringComparer.Ordinal))
            lines.Add(LineOf(route.Describe(),
            [
                If(route.IsPublic, "public"), If(route.Describe().MayWrite, "may-write"),
                $"limit={route.Describe().TimeLimit}",
            ]));

        if (Environment.GetEnvironmentVariable("KVSTORE_REWRITE") == "1")
            await File.WriteAllTextAsync(GoldenFile(), string.Join('\n', lines) + "\n");
        Assert.Equal(await File.ReadAllLinesAsync(GoldenFile()), lines);
    }

    private static string GoldenFile([CallerFilePath] string source = "") =>
        Path.Combine(Path.GetDirectoryName(source)!, "methods.txt");

    private static string? If(bool applies, string trait) => applies ? trait : null;

    private static string LineOf(ApiMethod method, string?[] traits) => string.Join(' ', new[]
    {
        $"{method.FullName}:", If(method.IsStream, "stream"), If(method.AccessesKeys, "key-memory"),
        If(method.WaitsForLock, "lock-memory"), If(method.MayOverdraw, "overdraws"),
        If(Concerns(new AdmissionStage(null!), method), "admission"),
    }.Concat(traits).OfType<string>());

    private static async Task<string?> TimeLimitOf(ApiMethod method)
    {
        var (timers, release) = (new CapturedTimer(), new TaskCompletionSource<object?>());
        var handler = new DeadlineStage(timers)
            .Wrap<object, object>(method, call => release.Task.WaitAsync(call.Context.CancellationToken));
        var response = handler(new(FakeRequest.ContextOf(method), ""));
        if (timers.Fire is null) return null;
        timers.Fire();
        var error = Errors.Of((await Record.ExceptionAsync(() => response))!)!;
        return $"limit={timers.DueTime.TotalSeconds}s,{(error.OutcomeUnknown ? "outcome-unknown" : "no-effect")}";
    }

    private static IEnumerable<string?> StagesOf(ApiMethod method)
    {
        yield return If(Concerns(new LargeResponses(TimeProvider.System), method), "frames");
        yield return If(Concerns(new BulkCalls(null!), method), "bulk");
        yield return If(Concerns(new AbandonedChanges(null!), method), "awaits-cancellation");
        yield return If(Concerns(new StreamShutdown(default), method), "closed-at-shutdown");
        yield return If(method.ServedBy != ServedBy.Receiver, $"to={method.ServedBy}");
        yield return If(Concerns(new TracedCalls(null!, new()), method), $"operation={method.Operation}");
        if (method.Api != ApiKind.Etcd) yield break;

        var metrics = new CallMetrics();
        metrics.Of(method).Begin();
        yield return If(metrics.Read().Single(family => family.Name == "etcd_server_proposals_pending")
            .Series[0].Value > 0, "proposal");
        var standby = new NodeError(NodeErrorCode.FailedPrecondition, "") { Reason = NodeErrorReason.Standby };
        var refusal = EtcdErrors.Translate(standby, FakeRequest.ContextOf(method));
        yield return If(refusal.StatusCode == StatusCode.Unavailable, "retried-on-standby");
        yield return If(method.Access.Scope == Scope.Anybody, "gateway-without-sign-in");
        foreach (var path in method.Paths.Order(StringComparer.Ordinal)) yield return $"/v3/{path}";
    }

    private static bool Concerns(PipelineStage stage, ApiMethod method)
    {
        CallHandler<object, object> next = _ => Task.FromResult<object?>(null);
        return !ReferenceEquals(stage.Wrap(method, next), next);
    }

    private IEnumerable<string?> AccessOf(ApiMethod method)
    {
        if (!Concerns(new GuardedCalls(null!, null!, null!, null!), method)) return ["access=handler"];
        var access = method.AccessRequestOf(App);
        return
        [
            $"access={access.Scope}", If(access.OnMetaGroupLoss != default, $"meta-loss={access.OnMetaGroupLoss}"),
            If(access.AllowsEtcdRoot, "etcd-root"), If(access.IsNeededByBackups, "for-backups"),
            If(method.IsStream || method.WaitsForLock, "rechecked"), If(IsThrottled(access), "throttled"),
            AuditFileOf(access),
        ];
    }

    private static bool IsThrottled(AccessRequest access)
    {
        var limiter = new UserRateLimiter(new BootTimeSource());
        limiter.Change(new KvStoreServerOptions { ShareOperationsPerSecond = 1 });
        access.Operations = 1_000_000;
        return (limiter.Admit(App, access) ?? limiter.Admit(App, access)) is not null;
    }

    private string? AuditFileOf(AccessRequest access)
    {
        var directory = _audit.CreateSubdirectory(Path.GetRandomFileName());
        var options = new KvStoreServerOptions { AuditDirectory = directory.FullName };
        using (var audit = AuditLog.Open(options, new NodeId(1), NullLogger.Instance)!) audit.Note(App, access, null);
        return directory.GetFiles().SingleOrDefault(file => file.Length > 0) is { } written
            ? $"audit={Path.GetFileNameWithoutExtension(written.Name)}" : null;
    }
}
