namespace KvStore.Shared;

/// <summary>Implements the synchronous members of framework interfaces.</summary>
/// <remarks>
/// The asynchronous call is started on another thread to avoid a deadlock. The caller may be a continuation of another
/// client call, and the client sends the calls that such a continuation starts only after the continuation has
/// returned.
/// </remarks>
internal static class Blocking
{
    public static T Run<T>(Func<Task<T>> call) => Task.Run(call).GetAwaiter().GetResult();

    public static void Run(Func<Task> call) => Task.Run(call).GetAwaiter().GetResult();
}
