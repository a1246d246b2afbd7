namespace KvStore.Shared;

/// <summary>Implements the synchronous members of framework interfaces.</summary>
/// <remarks>
/// The asynchronous call is started on another thread to avoid a deadlock. The caller may be running in the
/// continuation of an earlier KvStore call. The client does not send calls that such a continuation starts until the
/// continuation returns, so blocking on one of them there would wait forever.
/// </remarks>
internal static class Blocking
{
    public static T Run<T>(Func<Task<T>> call) => Task.Run(call).GetAwaiter().GetResult();

    public static void Run(Func<Task> call) => Task.Run(call).GetAwaiter().GetResult();
}
