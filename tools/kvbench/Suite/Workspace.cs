namespace KvStore.Bench.Suite;

/// <summary>A temporary directory for data directories, on the same disk as the checkout.</summary>
internal sealed class Workspace(Checkout checkout, SuiteOptions options, CancellationToken interrupted,
    string? parent = null) : IDisposable
{
    private readonly DirectoryInfo _directory =
        Directory.CreateDirectory(Path.Combine(parent ?? checkout.Root, $".bench.{Path.GetRandomFileName()}"));

    public Checkout Checkout => checkout;

    public SuiteOptions Options => options;

    public Sizes Sizes => options.Sizes;

    public CancellationToken Interrupted => interrupted;

    /// <summary>Creates another workspace for measurements that need other options or programs.</summary>
    public Workspace With(SuiteOptions other, Checkout? programs = null) =>
        new(programs ?? checkout, other, interrupted, _directory.Parent!.FullName);

    public string PathOf(string name) => Path.Combine(_directory.FullName, name);

    public static string Endpoints(int firstPort) =>
        string.Join(',', Enumerable.Range(firstPort, 3).Select(port => $"127.0.0.1:{port}"));

    public void Dispose() => _directory.Delete(recursive: true);
}
