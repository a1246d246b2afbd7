using KvStore.Server.Access;
using KvStore.Server.Forwarding;
using KvStore.Server.Overload;
using KvStore.Server.Pipeline;

namespace KvStore.Server.Http;

/// <summary>The parts of the client port that the HTTP API shares with the gRPC API.</summary>
/// <param name="Nested">The native methods.</param>
/// <param name="Clients">Supplies the SDK's logic for lists, watches and recipes.</param>
/// <param name="Gate">The access control.</param>
/// <param name="Running">Checks running requests again when users change.</param>
/// <param name="Ranges">Supplies the cluster map.</param>
/// <param name="Admission">Admits batches.</param>
/// <param name="Stopping">Cancelled when the server stops.</param>
internal sealed record HttpBackend(NestedCalls Nested, RequestClients Clients, AccessGate Gate, RunningCalls Running,
    RangeResolver Ranges, AdmissionController Admission, CancellationToken Stopping);
