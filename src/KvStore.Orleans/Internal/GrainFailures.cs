using KvStore.Client;

namespace KvStore.Orleans.Internal;

/// <summary>
/// Converts failures into exceptions that Orleans can send to a grain's caller. Orleans cannot serialize a
/// <see cref="KvException"/>, even as an inner exception, so only its type and message are kept.
/// </summary>
internal static class GrainFailures
{
    public static async Task<T> TranslateAsync<T>(string key, Func<ValueTask<T>> call)
    {
        try
        {
            return await call().ConfigureAwait(false);
        }
        catch (KvException e)
        {
            throw new OrleansException($"The KvStore call for '{key}' failed with {e.GetType().Name}: {e.Message}");
        }
    }
}
