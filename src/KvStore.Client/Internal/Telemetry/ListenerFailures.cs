using System.Diagnostics.Tracing;

namespace KvStore.Client.Internal.Telemetry;

/// <summary>
/// Reports exceptions thrown by the application's loggers and telemetry listeners. They go to an event source, because
/// the logger may be the component that fails.
/// </summary>
[EventSource(Name = "KvStore-Client")]
internal sealed class ListenerFailures : EventSource
{
    public static readonly ListenerFailures Instance = new();

    [Event(1, Level = EventLevel.Error)]
    public void ListenerFailed(string exception) => WriteEvent(1, exception);
}
