using KvStore.Server.Methods;
using KvStore.Server.Requests;

namespace KvStore.Server.Tests.Pipeline;

/// <summary>A request without headers, from no transport.</summary>
internal sealed class FakeRequest(string? connection = null, Action? aborted = null) : IncomingRequest
{
    public static readonly ApiMethod Route =
        ApiMethod.Route(ApiKind.Http, "route", CallEffect.Writes, TimeLimit.Short, MemoryClass.Control);

    public bool Closed { get; init; }

    public override bool IsClosed => Closed;

    public override CancellationToken Aborted => CancellationToken.None;

    public override string? ConnectionId => connection;

    public static RequestContext ContextOf(ApiMethod method) => new(new FakeRequest(), method);

    public override string? Header(string name) => null;

    public override void Abort() => aborted?.Invoke();
}
