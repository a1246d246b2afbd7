using KvStore.Jepsen.Apis;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>
/// Sends the bodies that are the most expensive to parse to every route, several at a time: many tiny tokens, deep
/// nesting and long strings. A full run puts them into every field of a body. A small run puts them into the first,
/// and divides the routes among the shapes for the largest size.
/// </summary>
internal sealed class BodyShapes : ILimit
{
    /// <summary>The size limit of the routes that need no authentication, which refuse a larger body unread.</summary>
    private const int OpenBytesMax = 64 << 10;
    private const int Callers = 4, SmallRunStride = 4;

    public Task FillAsync(LimitClients clients) => clients.ApisWithoutRetries.EachAsync<IApi>(async api =>
    {
        // gRPC has the same routes for both keyspaces.
        if (api is GrpcAdapter { Keyspace: NodeApis.EtcdKeyspace }) return;
        var requests = from route in await api.ListRoutesAsync(clients.Sizes.ValueBytes)
                       from field in clients.Sizes.IsFull ? route.Fields : route.Fields.Take(1)
                       from shape in route.ShapesOf(field)
                       from bytes in new[] { route.BytesMax, OpenBytesMax }
                       orderby bytes
                       group (Route: route, Field: field, Shape: shape, Bytes: bytes) by shape.Name;
        foreach (var (turn, sameShape) in requests.Index())
        {
            var volley = sameShape.Where((request, i) =>
                clients.Sizes.IsFull || request.Bytes <= OpenBytesMax || (turn + i) % SmallRunStride == 0).ToList();
            await LimitClients.RepeatAsync(volley.Count, Callers, i =>
            {
                var (route, field, shape, bytes) = volley[i];
                return Overload.SendAsync($"{route.Name} with {bytes} bytes of {shape.Name} in '{field}'",
                    () => route.SendAsync(shape.Build(bytes)));
            });
            await Overload.CheckRecoveryAsync(clients, $"bodies with {sameShape.Key}");
        }
    });
}
