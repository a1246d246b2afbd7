using System.Globalization;
using Grpc.Core;
using KvStore.Protocol.V1;
using UsersClient = KvStore.Protocol.V1.Users.UsersClient;

namespace KvStore.Client.Internal;

/// <summary>Calls about users and roles, at any node.</summary>
internal sealed class UserCalls(KvClient client)
{
    private readonly RepeatedCalls _calls = new(client);

    public Task<T> CallAsync<T>(string operation, Func<UsersClient, CallOptions, AsyncUnaryCall<T>> send,
        CancellationToken cancellationToken) =>
        _calls.CallAsync(operation, NameOf(operation), 0, client.Options.Timeout,
            (invoker, options) => send(new UsersClient(invoker), options).ResponseAsync, cancellationToken);

    public Task<ListUsersResponse> ListAsync(string operation, CancellationToken cancellationToken) =>
        CallAsync(operation, (users, options) => users.ListAsync(new ListUsersRequest(), options), cancellationToken);

    /// <summary>All attempts have one id, by which the change is made once.</summary>
    public Task ChangeAsync(string operation, Func<UsersClient, CallOptions, AsyncUnaryCall<UsersChanged>> send,
        CancellationToken cancellationToken)
    {
        // Before a password goes out in the clear.
        if (!client.HasTls)
            return Task.FromException(new KvPreconditionFailedException(
                $"{NameOf(operation)}: this client does not use TLS; users need Tls = required on all nodes"));
        var id = new Metadata.Entry("kvstore-change-id",
            Random.Shared.NextInt64(1, long.MaxValue).ToString(CultureInfo.InvariantCulture));
        return CallAsync(operation,
            (users, options) => send(users, options.WithHeaders([.. options.Headers ?? [], id])), cancellationToken);
    }

    private static string NameOf(string operation) => operation.Replace('.', ' ');
}
