using KvStore.Etcd.V3;
using KvStore.Node;
using KvStore.Node.Reads;
using KvStore.Server.Etcd;
using KvStore.Server.Health;
using KvStore.Server.Http;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

namespace KvStore.Server.EtcdGateway;

/// <summary>Serves etcd's /version, /health, /livez and /readyz from this node's state, without a sign-in.</summary>
internal sealed class EtcdProbes(KvNode node, EtcdKeyspaces keyspaces, EtcdAlarms alarms, TrafficProbe traffic)
{
    public static Task VersionAsync(HttpContext http) => JsonResponses.WriteAsync(http, json =>
    {
        json.WriteStartObject();
        json.WriteString("etcdserver", EtcdStatus.Version);
        json.WriteString("etcdcluster", EtcdStatus.Version);
        json.WriteString("storage", EtcdStatus.Version);
        json.WriteEndObject();
    });

    /// <summary>
    /// <c>serializable=true</c> ignores a missing leader, and <c>exclude=NOSPACE</c> ignores the NOSPACE alarm.
    /// </summary>
    public Task HealthAsync(HttpContext http)
    {
        var query = http.Request.Query;
        var reason = (query["serializable"] == "true" ? node.Failure?.Message : ReadProblem(http))
            ?? KeyspaceProblem(http, name => !query["exclude"].Contains(name));
        if (reason is not null) http.Response.StatusCode = StatusCodes.Status503ServiceUnavailable;
        return JsonResponses.WriteAsync(http, json =>
        {
            json.WriteStartObject();
            json.WriteString("health", reason is null ? "true" : "false");
            json.WriteString("reason", reason ?? "");
            json.WriteEndObject();
        });
    }

    public Task LiveAsync(HttpContext http) => WriteChecksAsync(http, ("serializable_read", node.Failure?.Message));

    /// <summary>
    /// Serves /readyz. A node whose disk is full counts as ready, because it still serves reads and deletes. A node is
    /// never reported as a learner, because every node serves every call.
    /// </summary>
    public Task ReadyAsync(HttpContext http)
    {
        var unusable = node.Failure?.Message ?? KeyspaceProblem(http, _ => false);
        return WriteChecksAsync(http,
            ("data_corruption", unusable is null ? KeyspaceProblem(http, name => name == "CORRUPT") : null),
            ("serializable_read", unusable), ("linearizable_read", ReadProblem(http)), ("non_learner", null));
    }

    /// <summary>Ignores the quorums of groups that do not store the keyspace.</summary>
    private string? ReadProblem(HttpContext http)
    {
        if (OutdatedCluster.RefusalIn(node.Map?.Role) is { } outdated) return outdated.Message;

        try
        {
            return traffic.EtcdProblem(keyspaces.Of(HttpExchange.Of(http)).Range.Group);
        }
        catch (NodeException)
        {
            // The check of the keyspace reports this error.
            return node.NotReadyReason;
        }
    }

    private string? KeyspaceProblem(HttpContext http, Func<string, bool> alarmCounts)
    {
        try
        {
            var alarm = alarms.AffectingThisNode(keyspaces.Of(HttpExchange.Of(http)))
                .Select(type => type == AlarmType.Nospace ? "NOSPACE" : "CORRUPT").FirstOrDefault(alarmCounts);
            return alarm is null ? null : $"ALARM {alarm}";
        }
        catch (NodeException e)
        {
            return e.Error.Message;
        }
    }

    /// <summary>A subpath selects one check, <c>exclude=NAME</c> skips one, and <c>verbose</c> lists them.</summary>
    private static Task WriteChecksAsync(HttpContext http, params (string Name, string? Problem)[] all)
    {
        var (query, selected) = (http.Request.Query, http.GetRouteValue("check") as string);
        http.Response.ContentType = "text/plain; charset=utf-8";
        if (selected is not null && !all.Any(check => check.Name == selected))
        {
            http.Response.StatusCode = StatusCodes.Status404NotFound;
            return http.Response.WriteAsync(
                $"The checks are: {string.Join(", ", all.Select(check => check.Name))}\n", http.RequestAborted);
        }
        var checks = Array.FindAll(all,
            check => (selected ?? check.Name) == check.Name && !query["exclude"].Contains(check.Name));
        var hasFailed = checks.Any(check => check.Problem is not null);
        if (hasFailed) http.Response.StatusCode = StatusCodes.Status503ServiceUnavailable;
        var lines = !hasFailed && !query.ContainsKey("verbose") ? [] : checks.Select(
            check => check.Problem is null ? $"[+]{check.Name} ok\n" : $"[-]{check.Name} failed: {check.Problem}\n");
        return http.Response.WriteAsync(string.Concat(lines) + (hasFailed ? "" : "ok\n"), http.RequestAborted);
    }
}
