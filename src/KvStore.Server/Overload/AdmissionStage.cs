using Google.Protobuf;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Access;
using KvStore.Server.Memory;
using KvStore.Server.Methods;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;

namespace KvStore.Server.Overload;

/// <summary>
/// Passes the clients' unary calls on keys through the <see cref="AdmissionController"/>. It runs once per request and
/// before any of its work, so a refusal proves that this attempt has had no effect. A session and the batch route ask
/// the controller themselves, once per batch.
/// </summary>
internal sealed class AdmissionStage(AdmissionController controller) : PipelineStage(StageScope.Request)
{
    /// <summary>Leases, locks, streams, backups, the cluster's administration and the console never wait.</summary>
    private static bool Concerns(ApiMethod method) => method is
    {
        AccessesKeys: true, IsStream: false, ContinuesWork: false, Api: not ApiKind.Console,
        Access.Scope: Scope.Keys or Scope.User,
    };

    public override CallHandler<TRequest, TResponse> Wrap<TRequest, TResponse>(ApiMethod method,
        CallHandler<TRequest, TResponse> next) =>
        !Concerns(method) ? next : call => IsUnderWay(call.Context, call.Request) ? next(call) : ServeAsync(call, next);

    /// <summary>
    /// Whether the call continues admitted work. A forwarded call has a permit of the forwarding node, and two nodes
    /// would deadlock if the permits of each waited at the other. A commit with a reservation or a turn keeps other
    /// transactions waiting.
    /// </summary>
    private static bool IsUnderWay(RequestContext context, object? request) =>
        context.Request.IsAdmitted || IsFromNode(context.Request)
        || request is TransactionRequest { Reservation.IsEmpty: false } or TransactionRequest { Turn: not 0 };

    /// <summary>With TLS, any client could send the header, so the sender must have authenticated as a node.</summary>
    private static bool IsFromNode(IncomingRequest request) => request.IsForwarded
        && (!request.HasTls || request.Caller is null or { IsForwarded: true } or { Kind: CallerKind.Node });

    /// <summary>A route transfers its own messages, and the client decides how long a large one takes.</summary>
    private static bool HasWaitedForClient(RequestContext context) => context.Method.IsRoute
        && (context.Memory.Response.Bytes > 0 || context.Request.BodyLength >= Reservation.BytesMin);

    private async Task<TResponse?> ServeAsync<TRequest, TResponse>(ApiCall<TRequest, TResponse> call,
        CallHandler<TRequest, TResponse> next)
    {
        var bytes = (call.Request as IMessage)?.CalculateSize() ?? 0;
        var decision = await controller.EnterAsync(call.Context, CallCost.Of(calls: 1, bytes)).ConfigureAwait(false);
        if (decision.Permit is not { } permit)
        {
            call.Context.Request.Refusal = new NodeException(decision.Refusal!);
            return default;
        }

        var outcome = WorkOutcome.Unmeasured;
        try
        {
            var response = await next(call).ConfigureAwait(false);
            if (!HasWaitedForClient(call.Context)) outcome = WorkOutcome.Served;
            return response;
        }
        finally
        {
            permit.Release(outcome);
        }
    }
}
