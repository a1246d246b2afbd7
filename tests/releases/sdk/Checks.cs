using System.Diagnostics;
using System.Text;
using KvStore.Client;

/// <summary>Runs checks and prints one line for each.</summary>
static class Checks
{
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    private static int _passed, _failed;

    public static string Endpoints => Variable("KVCTL_ENDPOINTS") ?? throw new InvalidOperationException("KVCTL_ENDPOINTS is not set.");

    public static string? Variable(string name) => Environment.GetEnvironmentVariable(name) is { Length: > 0 } value ? value : null;

    public static string Text(KvBytes bytes) => Encoding.UTF8.GetString(bytes.Span);

    public static void Configure(KvClientOptions o) =>
        (o.Timeout, o.ConnectTimeout, o.AuthorityFile, o.CertificateFile, o.KeyFile) = (Patience, Patience, Variable("KVCTL_CA"), Variable("KVCTL_CERT"), Variable("KVCTL_KEY"));

    public static KvClient Connect(string connectionString)
    {
        var options = new KvClientOptions();
        Configure(options);
        return KvClient.Create(connectionString, options);
    }

    public static async Task Check(string name, Func<Task> body)
    {
        var clock = Stopwatch.StartNew();
        try
        {
            await body().WaitAsync(TimeSpan.FromSeconds(180));
            _passed++;
            Console.WriteLine($"ok    {name} ({clock.ElapsedMilliseconds} ms)");
        }
        catch (Exception e)
        {
            _failed++;
            Console.WriteLine($"FAIL  {name}: {e.GetType().Name}: {e.Message.ReplaceLineEndings(" ")}");
        }
    }

    public static int Summary()
    {
        Console.WriteLine($"{_passed} passed, {_failed} failed");
        return _failed == 0 ? 0 : 1;
    }

    public static void Is<T>(T expected, T actual, string what)
    {
        if (!EqualityComparer<T>.Default.Equals(expected, actual)) throw new InvalidOperationException($"{what}: expected {expected}, got {actual}");
    }

    public static void That(bool holds, string what)
    {
        if (!holds) throw new InvalidOperationException(what);
    }

    public static async Task<TException> Throws<TException>(Func<Task> body) where TException : Exception
    {
        try { await body(); }
        catch (TException e) { return e; }
        throw new InvalidOperationException($"expected {typeof(TException).Name}, nothing was thrown");
    }

    public static async Task<string> Joined<T>(IAsyncEnumerable<T> items, Func<T, object?> show) => string.Join(',', (await items.ToListAsync()).Select(show));
}
