using KvStore.Server.Access;
using KvStore.Server.Grpc;
using KvStore.Server.Memory;

namespace KvStore.Server.Http;

/// <summary>The parts of the client port that the HTTP API shares with the gRPC API.</summary>
/// <param name="Served">The handlers exactly as gRPC serves them.</param>
/// <param name="Nested">The handlers without the limits that count once per request.</param>
/// <param name="WhenFull">Limits the requests that use <paramref name="Nested"/> while memory is full.</param>
/// <param name="Gate">The access control.</param>
/// <param name="Stopping">Cancelled when the server stops.</param>
internal sealed record HttpBackend(LocalServices Served, LocalServices Nested, LowMemoryCallLimiter WhenFull,
    AccessGate Gate, CancellationToken Stopping);
