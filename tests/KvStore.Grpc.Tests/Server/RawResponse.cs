using KvStore.Protocol.V1;

namespace KvStore.Grpc.Tests.Server;

/// <summary>A raw response. Missing fields are null.</summary>
/// <param name="Error">The content of the trailer <c>kvstore-error-bin</c>.</param>
internal sealed record RawResponse(int HttpStatus, string? GrpcStatus, string? GrpcMessage, Error? Error, byte[] Body);
