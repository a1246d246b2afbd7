namespace KvStore.Bench.Suite;

/// <summary>The files that <c>kvctl local up --secure</c> creates in its certificate directory.</summary>
internal sealed record LocalCertificates(string Directory)
{
    public string Authority => $"{Directory}/ca.crt";

    public string Client => $"{Directory}/client-kvctl.crt";

    public string ClientKey => $"{Directory}/client-kvctl.key";

    public string Node(int id) => $"{Directory}/node-{id}.crt";

    public string NodeKey(int id) => $"{Directory}/node-{id}.key";
}
