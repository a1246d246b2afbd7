using System.Collections.Concurrent;

namespace KvStore.Server.Startup;

/// <summary>Disposes the resources of a stage once, in the reverse order of their opening.</summary>
internal sealed class OpenedResources : IDisposable
{
    private readonly ConcurrentStack<IDisposable> _opened = new();

    public T Add<T>(T resource) where T : IDisposable?
    {
        if (resource is not null) _opened.Push(resource);
        return resource;
    }

    public void Dispose()
    {
        while (_opened.TryPop(out var resource)) resource.Dispose();
    }
}
