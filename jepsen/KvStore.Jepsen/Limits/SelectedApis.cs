using KvStore.Jepsen.Apis;

namespace KvStore.Jepsen.Limits;

/// <summary>The APIs through which the limits are tested.</summary>
internal sealed class SelectedApis
{
    private readonly IApi[] _all, _selected;

    /// <param name="names">The names of the APIs to test, or null for all.</param>
    /// <exception cref="UsageException">There is no such API.</exception>
    public SelectedApis(IApi[] all, string[]? names)
    {
        var known = all.Select(api => api.Name).Distinct().ToList();
        if (names?.Except(known).FirstOrDefault() is { } unknown)
            throw new UsageException($"--api {unknown}: expected all or some of {string.Join(", ", known)}");
        (_all, _selected) = (all, Array.FindAll(all, api => names?.Contains(api.Name) ?? true));
    }

    /// <summary>Runs a test through each selected API that has the operations of <typeparamref name="T"/>.</summary>
    public Task EachAsync<T>(Func<T, Task> test) where T : IApi => RunAsync(_selected.OfType<T>(), test);

    /// <summary>Runs a test through each selected API that reaches a keyspace, or through gRPC if none does.</summary>
    public Task EachAsync<T>(string keyspace, Func<T, Task> test) where T : IApi =>
        RunAsync(Reaching<T>(keyspace), test);

    /// <summary>Returns the API for one of the many calls that fill a limit. The selected APIs take turns.</summary>
    public INativeApi InTurn(int call)
    {
        var apis = Reaching<INativeApi>(NodeApis.DefaultKeyspace);
        return apis[call % apis.Count];
    }

    private List<T> Reaching<T>(string keyspace) where T : IApi =>
    [
        .. _selected.OfType<T>().Where(api => api.Keyspace == keyspace)
            .DefaultIfEmpty(_all.OfType<T>().First(api => api.Keyspace == keyspace)),
    ];

    private static async Task RunAsync<T>(IEnumerable<T> apis, Func<T, Task> test) where T : IApi
    {
        foreach (var api in apis)
        {
            try
            {
                await test(api);
            }
            catch (Exception e) when (!Refusals.IsForMemory(e))
            {
                throw new InvalidOperationException(
                    $"Through {api.Name}, in the keyspace {api.Keyspace}: {e.Message}", e);
            }
        }
    }
}
