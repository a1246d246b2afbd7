namespace KvStore.Bench.Suite;

/// <summary>The clusters and clients of a setup. All are disposed in reverse order, even if one fails.</summary>
internal sealed class Resources : IAsyncDisposable
{
    private readonly Stack<object> _opened = [];

    public T Add<T>(T resource) where T : class
    {
        _opened.Push(resource);
        return resource;
    }

    public async ValueTask DisposeAsync()
    {
        if (!_opened.TryPop(out var newest)) return;
        await using var others = this;
        if (newest is IAsyncDisposable asynchronous) await asynchronous.DisposeAsync();
        else ((IDisposable)newest).Dispose();
    }
}
