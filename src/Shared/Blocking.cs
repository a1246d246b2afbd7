namespace KvStore.Shared;

/// <summary>Implements the synchronous members of framework interfaces.</summary>
/// <remarks>
/// The caller may be a continuation of another client call. The client sends the calls that such a continuation starts
/// only after it has returned, so the call is started on another thread.
/// </remarks>
internal static class Blocking
{
    public static T Run<T>(Func<Task<T>> call) => Task.Run(call).GetAwaiter().GetResult();

    public static void Run(Func<Task> call) => Task.Run(call).GetAwaiter().GetResult();
}
