using System.Globalization;
using Grpc.Core;
using KvStore.Protocol.V1;
using UsersClient = KvStore.Protocol.V1.Users.UsersClient;

namespace KvStore.Client.Internal;

/// <summary>The calls that manage users and roles. Any node can answer them.</summary>
internal sealed class UserCalls(KvClient client)
{
    private readonly RetryingCalls _calls = new(client);

    /// <summary>
    /// Returns the timeout of an attempt in which a node may hash a password. It grows with the client's timeout,
    /// because a busy node can need many seconds, and every retry starts the hash again.
    /// </summary>
    public static TimeSpan HashingTimeout(KvClientOptions options) =>
        TimeSpan.FromSeconds(Math.Max(5, options.Timeout.TotalSeconds / 2));

    public Task<T> CallAsync<T>(string operation, Func<UsersClient, CallOptions, AsyncUnaryCall<T>> send,
        CancellationToken cancellationToken, TimeSpan? attemptMax = null) =>
        _calls.CallAsync(operation, NameOf(operation), 0, client.Options.Timeout,
            (invoker, options) => send(new UsersClient(invoker), options).ResponseAsync, cancellationToken,
            attemptMax: attemptMax);

    public Task<ListUsersResponse> ListAsync(string operation, CancellationToken cancellationToken) =>
        CallAsync(operation, (users, options) => users.ListAsync(new ListUsersRequest(), options), cancellationToken);

    /// <summary>
    /// Sends a change. All attempts carry the same change id, so that the change is applied only once.
    /// </summary>
    public Task ChangeAsync(string operation, Func<UsersClient, CallOptions, AsyncUnaryCall<UsersChanged>> send,
        CancellationToken cancellationToken)
    {
        // Refuse the change in the client if it has no TLS, so that a password is never sent in plaintext.
        if (!client.HasTls)
            return Task.FromException(new KvPreconditionFailedException(
                $"{NameOf(operation)}: this client does not use TLS; users need Tls = required on all nodes"));
        var id = new Metadata.Entry("kvstore-change-id",
            Ambient.Random.NextInt64(1, long.MaxValue).ToString(CultureInfo.InvariantCulture));
        return CallAsync(operation,
            (users, options) => send(users, options.WithHeaders([.. options.Headers ?? [], id])), cancellationToken,
            HashingTimeout(client.Options));
    }

    public Task ImportAsync(ExportedUsers request, CancellationToken cancellationToken)
    {
        const string Operation = "user.import";
        if (!HasOnlyEtcdUsers(request.Content)) return ChangeAsync(Operation, Send, cancellationToken);
        // If the client has no TLS and the import contains no password hash (every bcrypt hash starts with "$2"), send
        // it without the TLS check. Any cluster can have etcd roles, and etcd users without passwords.
        return client.HasTls || request.Content.Span.IndexOf("$2"u8) >= 0
            ? ImportEtcdAsync(Send, cancellationToken) : CallAsync(Operation, Send, cancellationToken);

        AsyncUnaryCall<UsersChanged> Send(UsersClient users, CallOptions options) =>
            users.ImportAsync(request, options);
    }

    /// <summary>
    /// Imports the users of etcd keyspaces. Without TLS, they are sent only if the node has the setting
    /// EtcdPasswordsWithoutTls.
    /// </summary>
    public async Task ImportEtcdAsync(Func<UsersClient, CallOptions, AsyncUnaryCall<UsersChanged>> send,
        CancellationToken cancellationToken)
    {
        const string Operation = "user.import";
        if (client.HasTls)
        {
            await ChangeAsync(Operation, send, cancellationToken).ConfigureAwait(false);
            return;
        }
        var status = await _calls.CallAsync(Operation, NameOf(Operation), 0, client.Options.Timeout,
            (invoker, options) =>
                new Protocol.V1.Cluster.ClusterClient(invoker).StatusAsync(new(), options).ResponseAsync,
            cancellationToken).ConfigureAwait(false);
        if (!status.EtcdPasswordsWithoutTls)
            throw new KvPreconditionFailedException($"{NameOf(Operation)}: this client does not use TLS; the users of "
                + "etcd keyspaces need Tls = required or EtcdPasswordsWithoutTls = true on all nodes");
        await CallAsync(Operation, send, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Whether an export contains only etcd users, which are stored in protobuf field 7. Checking the first tag is
    /// enough, because fields are serialized in ascending order and the cluster's own users have lower field numbers.
    /// </summary>
    private static bool HasOnlyEtcdUsers(Google.Protobuf.ByteString exported) => exported.Span is [7 << 3 | 2, ..];

    private static string NameOf(string operation) => operation.Replace('.', ' ');
}
