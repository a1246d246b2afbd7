using KvStore.Server.Methods;

namespace KvStore.Server.Http;

/// <summary>One operation of the HTTP API.</summary>
/// <param name="Method">The HTTP method.</param>
/// <param name="Template">The path after <c>/v1/</c>. A parameter matches one segment, but <c>{key}</c> matches the
/// rest of the path.</param>
/// <param name="Handler">Serves a request.</param>
/// <param name="Query">The names of the query parameters. Any other parameter is refused.</param>
internal sealed record HttpRoute(string Method, string Template, Func<HttpCall, Task> Handler, params string[] Query)
{
    /// <summary>Whether callers need not be authenticated.</summary>
    public bool IsPublic { get; init; }

    /// <summary>Whether a request may be an item of a batch.</summary>
    public bool IsBatchable { get; init; }

    /// <inheritdoc cref="ApiMethod.ContinuesWork"/>
    public bool ContinuesWork { get; init; }

    public string Name => $"{Method} {RequestTarget.Root}{Template}";

    public string[] Segments { get; } = Template.Split('/');

    public CallEffect Effect { get; init; } =
        Method is "GET" or "HEAD" or "OPTIONS" ? CallEffect.Reads : CallEffect.Writes;

    /// <summary>By default, a route within a keyspace accesses keys.</summary>
    public MemoryClass Memory { get; init; } = Template.Split('/') is not ["keyspaces", _, _, ..] ? MemoryClass.Control
        : Method is "POST" or "PATCH" ? MemoryClass.KeyResults : MemoryClass.KeyData;

    /// <summary>Whether a request may stay open for long, to send events or to wait for work.</summary>
    public bool IsStream { get; init; }

    /// <summary>The time for all nested calls together. A stream and a wait for a lock have no limit.</summary>
    public TimeLimit TimeLimit { get; init; } = TimeLimit.Long;

    /// <summary>Describes the route to the pipeline.</summary>
    public ApiMethod Describe() => ApiMethod.Route(ApiKind.Http, Name, Effect,
        IsStream || Memory == MemoryClass.LockWait ? TimeLimit.Unlimited : TimeLimit, Memory) with
    {
        IsPublic = IsPublic, IsStream = IsStream, ContinuesWork = ContinuesWork,
    };
}
