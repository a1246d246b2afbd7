namespace KvStore.Chart;

/// <summary>Values that the schema must refuse, and others whose objects the API server must accept.</summary>
internal static class ValueChecks
{
    private const string Template = "helm template other config/helm/kvstore --namespace values";

    private static readonly (string Values, string Named)[] Refused =
    [
        ("replicas=2", "/replicas"), ("replicasPerGroup=5", "/replicas"), ("replica=5", "'replica'"),
        ("image.tag=latest", "/image/tag"), ("settings.Token=change-me", "Token"),
        ("storage.size=20", "/storage/size"), ("resources.limits.memory=512m", "/resources/limits/memory"),
        ("tls.certManager.enabled=true", "/issuerRef/name"), ("backup.location=/tmp/x", "/backup/location"),
        ("backup.location=s3://bucket", "/backup/environmentSecret"), ("backup.every=2h", "/backup/every"),
        ("topology.zones={a},topology.zoneLabel=", "/topology/zoneLabel"),
        ("settings.Datadirectory=/tmp", "Datadirectory"), ("resources.limits.memory=128Mi", "/resources/limits/memory"),
    ];

    private static readonly string[] Accepted =
    [
        "replicas=5,replicasPerGroup=5,topology.zones={a,b,c},storage.className=encrypted,priorityClassName=high,"
            + "image.pullSecrets={pull},nodeSelector.disk=ssd,tolerations[0].operator=Exists,podAnnotations.a=b,"
            + "settings.LeaseReads=false,backup.storage.className=slow",
        "topology.zoneLabel=,topology.regionLabel=,topology.onePerMachine=false,networkPolicy.enabled=false,"
            + "tls.certManager.enabled=true,tls.certManager.issuerRef.name=ca,backup.location=s3://bucket/kv,"
            + "backup.environmentSecret=s3,backup.keySecret=key",
    ];

    public static async Task RunAsync()
    {
        foreach (var (values, named) in Refused) await Shell.RefusedAsync($"{Template} --set '{values}'", named);
        // Workloads that violate the level cause a warning. Only their pods would be refused.
        await Shell.RunAsync("""
            kubectl create namespace values
            kubectl label namespace values pod-security.kubernetes.io/warn=restricted
            """);
        const string Apply = "kubectl create --namespace values --dry-run=server --warnings-as-errors -f -";
        foreach (var values in Accepted) await Shell.RunAsync($"{Template} --set '{values}' | {Apply}");
        // A rule with one of these verbs and no names would end with its list of verbs.
        Check.Equal("", await Shell.RunAsync($"{Template} -s templates/hooks.yaml | sed -En '/(get|delete)] }}$/p'"),
            "the permissions of the jobs that reach beyond the release");
        await Shell.RunAsync($"kubectl kustomize config/kubernetes | sed '/^  namespace: kvstore$/d' | {Apply}");
    }
}
