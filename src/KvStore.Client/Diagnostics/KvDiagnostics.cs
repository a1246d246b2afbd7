using Grpc.Core;
using KvStore.Client.Internal;
using KvStore.Client.Internal.Routing;
using KvStore.Protocol.Surveys;

namespace KvStore.Client.Diagnostics;

/// <summary>
/// Reports for troubleshooting. Each call asks all nodes at once and needs no quorum. A node that does not respond
/// within the client's timeout, or that runs an earlier release, is listed as missing. Thread-safe.
/// </summary>
public sealed class KvDiagnostics
{
    private readonly KvClient _client;

    internal KvDiagnostics(Dispatcher dispatcher, KvClient client) =>
        (_client, Nodes) = (client, new ClientNodes(dispatcher.Connections, dispatcher.Topology));

    internal AllNodes Nodes { get; }

    /// <summary>Runs a survey with the client's timeout, and translates the refusal of all nodes.</summary>
    internal async Task<T> SurveyAsync<T>(string what, Func<AllNodes, TimeSpan, Task<T>> survey,
        CancellationToken cancellationToken)
    {
        ObjectDisposedException.ThrowIf(_client.IsDisposed, _client);
        try
        {
            return await survey(Nodes, _client.Options.Timeout).ConfigureAwait(false);
        }
        catch (RpcException e)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var failure = FailureReader.Read(e, "all nodes");
            throw FailureTranslation.ToException(failure, $"{what}: {failure.Message}", KvOutcome.NotApplied);
        }
    }
}
