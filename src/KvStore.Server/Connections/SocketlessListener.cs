using System.Net;
using Microsoft.AspNetCore.Connections;

namespace KvStore.Server.Connections;

/// <summary>
/// A Kestrel transport that binds nothing and accepts nothing. <see cref="HttpVersionSwitch"/> uses its listener to
/// obtain an HTTP server for connections that another listener has accepted.
/// </summary>
internal sealed class SocketlessListener
    : IConnectionListenerFactory, IConnectionListenerFactorySelector, IConnectionListener
{
    private readonly TaskCompletionSource<ConnectionContext?> _unbound =
        new(TaskCreationOptions.RunContinuationsAsynchronously);

    public static EndPoint Address { get; } = new DnsEndPoint("socketless.invalid", 0);

    public EndPoint EndPoint => Address;

    public bool CanBind(EndPoint endpoint) => ReferenceEquals(endpoint, Address);

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default) =>
        new(this);

    public ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default) =>
        new(_unbound.Task);

    public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => DisposeAsync();

    public ValueTask DisposeAsync()
    {
        _unbound.TrySetResult(null);
        return ValueTask.CompletedTask;
    }
}
