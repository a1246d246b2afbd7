using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;

namespace KvStore.Cli.Kubernetes;

/// <summary>
/// The names of the objects of one installation of the chart. They must match config/helm/kvstore/templates. Nodes are
/// named by ordinals from 1, which differ from their ids once a node has been removed, because ids are never reused.
/// </summary>
internal sealed record HelmRelease(string Name, string Namespace)
{
    private const int ClusterNameMax = 63, HashDigits = 8;

    public string ClusterDomain { get; init; } = "cluster.local";

    /// <summary>
    /// Whether client addresses end with <see cref="ClusterDomain"/>, which Windows pods need. This is optional,
    /// because a release works with a wrong domain as long as no address contains it.
    /// </summary>
    public bool QualifiesAddresses { get; init; }

    /// <summary>Overrides the addresses of the nodes' services in tests.</summary>
    public Func<int, (string Client, string Peer)>? Addresses { get; init; }

    public string Secrets => $"/api/v1/namespaces/{Namespace}/secrets";
    public string Pods => $"/api/v1/namespaces/{Namespace}/pods";
    public string VolumeClaims => $"/api/v1/namespaces/{Namespace}/persistentvolumeclaims";
    public string StatefulSets => $"/apis/apps/v1/namespaces/{Namespace}/statefulsets";
    public string Certificates => $"/apis/cert-manager.io/v1/namespaces/{Namespace}/certificates";

    public string RecordSecret => $"{Name}-cluster";
    public string AuthoritySecret => $"{Name}-ca";
    /// <summary>The secret that has only the CA's certificate, for applications that authenticate by token.</summary>
    public string TrustSecret => $"{Name}-trust";
    /// <summary>The audience of service account tokens. No other release accepts it.</summary>
    public string Audience => $"{Name}.{Namespace}";
    public string NodeSelector => $"app.kubernetes.io/instance={Name},app.kubernetes.io/component=node";

    /// <summary>The name in certificates. It includes the namespace, because releases can share a CA.</summary>
    public string ClusterName
    {
        get
        {
            var name = $"{Name}-{Namespace}";
            var hash = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(name)))[..HashDigits];
            return name.Length <= ClusterNameMax ? name : name[..(ClusterNameMax - HashDigits)] + hash;
        }
    }

    /// <summary>The name of a node's StatefulSet and of its service.</summary>
    public string Node(int ordinal) => $"{Name}-{ordinal}";

    public string Pod(int ordinal) => $"{Node(ordinal)}-0";

    public string VolumeClaim(int ordinal) => $"data-{Pod(ordinal)}";

    public (string Client, string Peer) AddressesOf(int ordinal) => Addresses?.Invoke(ordinal)
        ?? ($"{HostOf(ordinal)}{(QualifiesAddresses ? $".{ClusterDomain}" : "")}:7101", $"{HostOf(ordinal)}:7201");

    public PodCertificate NodeCertificate(int ordinal, ulong id) =>
        new($"{Node(ordinal)}-tls", PodCertificate.NodeRole, $"{id}",
        [
            Name, $"{Name}.{Namespace}", $"{Name}.{Namespace}.svc", $"{Name}.{Namespace}.svc.{ClusterDomain}",
            HostOf(ordinal), $"{HostOf(ordinal)}.{ClusterDomain}", "localhost",
        ]);

    public PodCertificate ClientCertificate(string user) =>
        new($"{Name}-client-{user}", PodCertificate.ClientRole, user, []);

    /// <summary>
    /// Creates an object with labels that let an operator find the release's objects that Helm does not manage.
    /// </summary>
    public JsonNode NewObject(string apiVersion, string kind, string name) => new JsonObject
    {
        ["apiVersion"] = apiVersion, ["kind"] = kind,
        ["metadata"] = new JsonObject
        {
            ["name"] = name,
            ["labels"] = new JsonObject
            {
                ["app.kubernetes.io/name"] = "kvstore", ["app.kubernetes.io/managed-by"] = "kvctl",
                ["kvstore-release"] = Name,
            },
        },
    };

    private string HostOf(int ordinal) => $"{Node(ordinal)}.{Namespace}.svc";
}
