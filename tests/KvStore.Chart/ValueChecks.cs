namespace KvStore.Chart;

/// <summary>
/// Checks that the chart's schema refuses invalid Helm values, and that the API server accepts the objects that valid
/// values produce.
/// </summary>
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
        ("standby.enabled=true", "/standby/location"), ("encryption.keySecret=key", "backup.keySecret"),
        ("topology.zones={a},topology.zoneLabel=", "/topology/zoneLabel"),
        ("settings.Datadirectory=/tmp", "Datadirectory"), ("resources.limits.memory=128Mi", "/resources/limits/memory"),
    ];

    private static readonly string[] Accepted =
    [
        "replicas=5,replicasPerGroup=5,topology.zones={a,b,c},storage.className=encrypted,priorityClassName=high,"
            + "image.pullSecrets={pull},nodeSelector.disk=ssd,tolerations[0].operator=Exists,podAnnotations.a=b,"
            + "settings.LeaseReads=true,backup.storage.className=slow,backup.nodeSelector.a=b,jobs.podLabels.a=b,"
            + "backup.podAnnotations.a=b,jobs.tolerations[0].operator=Exists,serviceAccounts.namespaces={values}",
        "topology.zoneLabel=,topology.regionLabel=,topology.onePerMachine=false,networkPolicy.enabled=false,"
            + "tls.certManager.enabled=true,tls.certManager.issuerRef.name=ca,backup.location=s3://bucket/kv,"
            + "backup.environmentSecret=s3,backup.keySecret=key,backup.caSecret=ca,"
            + "encryption.keySecret=new,encryption.previousKeySecret=old",
        "standby.enabled=true,standby.location=s3://bucket/kv,standby.delay=1h,backup.environmentSecret=s3",
    ];

    public static async Task RunAsync()
    {
        foreach (var (values, named) in Refused) await Shell.RefusedAsync($"{Template} --set '{values}'", named);
        // Set the pod security level to "warn", which reports a workload that violates it. "enforce" would accept the
        // workload and refuse only its pods, which a dry run never creates.
        await Shell.RunAsync("""
            kubectl create namespace values
            kubectl label namespace values pod-security.kubernetes.io/warn=restricted
            """);
        const string Apply = "kubectl create --namespace values --dry-run=server --warnings-as-errors -f -";
        foreach (var values in Accepted) await Shell.RunAsync($"{Template} --set '{values}' | {Apply}");
        // Every RBAC rule for get or delete must list resourceNames. The sed command prints the rules without that
        // field, which it recognizes because their line ends with the list of verbs.
        Check.Equal("", await Shell.RunAsync($"{Template} -s templates/hooks.yaml | sed -En '/(get|delete)] }}$/p'"),
            "the permissions of the jobs that reach beyond the release");
        await CheckPodsAsync();
        await Shell.RunAsync($"kubectl kustomize config/kubernetes | sed '/^  namespace: kvstore$/d' | {Apply}");
    }

    /// <summary>
    /// Renders the chart as a dependency of a parent chart, for OpenShift and with a toleration. Checks that the pods
    /// get the parent's settings and no fixed user id.
    /// </summary>
    private static async Task CheckPodsAsync()
    {
        var objects = await Shell.RunAsync("""
            parent=$(dirname "$KUBECONFIG")/parent
            mkdir -p "$parent/charts"
            tar czf "$parent/charts/kvstore.tgz" -C config/helm kvstore
            echo '{ apiVersion: v2, name: parent, version: 1.0.0,
              dependencies: [{ name: kvstore, version: "*", condition: kvstore.enabled }] }' >"$parent/Chart.yaml"
            helm template shop "$parent" --api-versions security.openshift.io/v1 --set kvstore.enabled=true \
              --set 'kvstore.fullnameOverride=kv,kvstore.tolerations[0].key=taint,kvstore.monitoring.alerts=true' \
              --set kvstore.resources.requests.cpu=2500m,kvstore.qualifiedAddresses=true
            """);
        Check.Equal((7, 7, 0), (Count(" containers:"), Count("\"taint\""), Count("runAsUser")),
            "the pods, those with the toleration, and those with a fixed user");
        Check.Equal(3, Count("DOTNET_PROCESSOR_COUNT, value: \"3\""), "the nodes whose threads follow the request");
        Check.Equal((3, 3), (Count(".svc.cluster.local:7101"), Count("--qualified-addresses")),
            "the nodes and the jobs with qualified addresses");
        Check.Equal(0, Count("shop"), "the names that can collide with those of the parent");

        int Count(string text) => objects.Split(text).Length - 1;
    }
}
