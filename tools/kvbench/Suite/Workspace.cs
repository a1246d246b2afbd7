namespace KvStore.Bench.Suite;

/// <summary>A temporary directory for data directories, on the same disk as the checkout.</summary>
internal sealed class Workspace(Checkout checkout, SuiteOptions options, CancellationToken interrupted) : IDisposable
{
    private readonly DirectoryInfo _directory =
        Directory.CreateDirectory(Path.Combine(checkout.Root, $".bench.{Path.GetRandomFileName()}"));

    public Checkout Checkout => checkout;

    public SuiteOptions Options => options;

    public CancellationToken Interrupted => interrupted;

    /// <summary>Creates another workspace for measurements that need other options.</summary>
    public Workspace With(SuiteOptions other) => new(checkout, other, interrupted);

    public string PathOf(string name) => Path.Combine(_directory.FullName, name);

    public static string Endpoints(int firstPort) =>
        string.Join(',', Enumerable.Range(firstPort, 3).Select(port => $"127.0.0.1:{port}"));

    public void Dispose() => _directory.Delete(recursive: true);
}
