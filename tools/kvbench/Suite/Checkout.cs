namespace KvStore.Bench.Suite;

/// <summary>The built programs of one checkout.</summary>
internal sealed record Checkout(string Root)
{
    public string Server => Path.Combine(Root, "artifacts/KvStore.Server/KvStore.Server");

    public string Kvctl => Path.Combine(Root, "artifacts/KvStore.Cli/kvctl");

    public string Kvbench => Path.Combine(Root, "artifacts/kvbench/kvbench");

    public string DotNextPeer => Path.Combine(Root, "tools/dotnextpeer/bin/Release/net10.0/dotnextpeer");
}
