using KvStore.Protocol;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Logging;

/// <summary>
/// Creates loggers that write a recurring message at most once per minute. It does not dispose the wrapped factory.
/// </summary>
internal sealed class ThrottledLoggerFactory(ILoggerFactory loggers) : ILoggerFactory
{
    public ILogger CreateLogger(string categoryName) =>
        new ThrottledLogger(loggers.CreateLogger(categoryName), Ambient.Time);

    public void AddProvider(ILoggerProvider provider) => loggers.AddProvider(provider);

    public void Dispose()
    {
    }
}
