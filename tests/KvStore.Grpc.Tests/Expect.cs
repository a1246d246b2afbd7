using Grpc.Core;

namespace KvStore.Grpc.Tests;

/// <summary>
/// Assertions that several tests share. They fail a test that hangs, and never wait for a fixed time.
/// </summary>
internal static class Expect
{
    public static async Task<RpcException> StatusAsync(StatusCode code, Func<Task> call)
    {
        var exception = await Assert.ThrowsAsync<RpcException>(() => call().Soon());
        Assert.True(exception.StatusCode == code, $"expected {code}, got {exception.Status}");
        return exception;
    }

    public static async Task<T> NextAsync<T>(IAsyncStreamReader<T> stream)
    {
        Assert.True(await stream.MoveNext(CancellationToken.None).Soon());
        return stream.Current;
    }

    public static Task Soon(this Task task) => task.WaitAsync(Patiently.Limit);

    public static Task<T> Soon<T>(this Task<T> task) => task.WaitAsync(Patiently.Limit);
}
