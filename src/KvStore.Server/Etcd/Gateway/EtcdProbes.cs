using KvStore.Etcd.V3;
using KvStore.Node;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Etcd.Gateway;

/// <summary>Serves etcd's /version, /health, /livez and /readyz from this node's state, without a sign-in.</summary>
internal sealed class EtcdProbes(KvNode node, EtcdKeyspaces keyspaces, EtcdAlarms alarms)
{
    public static Task VersionAsync(HttpContext http) => JsonResponses.WriteAsync(http, json =>
    {
        json.WriteStartObject();
        json.WriteString("etcdserver", EtcdStatus.Version);
        json.WriteString("etcdcluster", EtcdStatus.Version);
        json.WriteString("storage", EtcdStatus.Version);
        json.WriteEndObject();
    });

    /// <summary><c>serializable=true</c> ignores a missing leader, and <c>exclude=NOSPACE</c> that alarm.</summary>
    public Task HealthAsync(HttpContext http)
    {
        var query = http.Request.Query;
        var reason = (query["serializable"] == "true" ? node.Failure?.Message : node.NotReadyReason)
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

    public Task LiveAsync(HttpContext http) => WriteTextAsync(http, node.Failure?.Message);

    /// <summary>A node whose disk is full is ready, because it still serves reads and deletes.</summary>
    public Task ReadyAsync(HttpContext http) =>
        WriteTextAsync(http, node.NotReadyReason ?? KeyspaceProblem(http, name => name == "CORRUPT"));

    private string? KeyspaceProblem(HttpContext http, Func<string, bool> alarmCounts)
    {
        try
        {
            var alarm = alarms.AffectingThisNode(keyspaces.Of(new GatewayCall(http.Request.Path, http)))
                .Select(type => type == AlarmType.Nospace ? "NOSPACE" : "CORRUPT").FirstOrDefault(alarmCounts);
            return alarm is null ? null : $"ALARM {alarm}";
        }
        catch (NodeException e)
        {
            return e.Error.Message;
        }
    }

    private static Task WriteTextAsync(HttpContext http, string? problem)
    {
        if (problem is not null) http.Response.StatusCode = StatusCodes.Status503ServiceUnavailable;
        http.Response.ContentType = "text/plain; charset=utf-8";
        return http.Response.WriteAsync($"{problem ?? "ok"}\n", http.RequestAborted);
    }
}
