namespace KvStore.Server.Pipeline;

/// <summary>How often a stage runs for a request whose handler makes nested calls.</summary>
internal enum StageScope
{
    /// <summary>Once, for the request that the client has sent.</summary>
    Request,

    /// <summary>For each call of a gRPC method, whether a client or another handler makes it.</summary>
    Call,
}
