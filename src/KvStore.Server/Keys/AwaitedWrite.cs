using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Requests;
using KvStore.StateMachine.Commands;
using RangeDescriptor = KvStore.StateMachine.Placement.RangeDescriptor;

namespace KvStore.Server.Keys;

/// <summary>Builds the response for a command that was applied.</summary>
internal delegate TResponse ResponseFactory<out TResponse>(in CommandResult result, ResponseHeader? header);

/// <summary>A unary write and the response that its caller awaits.</summary>
internal sealed class AwaitedWrite<TResponse>(WriteCompletions completions, RangeDescriptor range,
    ResponseFactory<TResponse> respond) : UnaryWrite(completions, range)
{
    private readonly TaskCompletionSource<TResponse> _response = new();

    /// <summary>The response. If the write fails, the task faults with <see cref="NodeException"/>.</summary>
    public Task<TResponse> Response => _response.Task;

    /// <summary>Whether the request carries a route. See <see cref="CommandResponses.ForThisAttempt"/>.</summary>
    public bool IsRouted { get; init; }

    public override void Complete()
    {
        TResponse response;
        try
        {
            if ((Error ?? CommandResponses.ErrorOf(Result)) is { } error)
            {
                error = SessionErrors.Explain(error, Commands.Session, Range!.Group);
                throw new NodeException(IsRouted ? CommandResponses.ForThisAttempt(error) : error);
            }
            response =
                respond(Result,
                    new ResponseHeader
                    {
                        RangeId = Range!.Id.Value, Epoch = Range.Epoch, Revision = Result.Revision.Value,
                    });
        }
        catch (Exception e)
        {
            // Any exception must fail only this call, because the same work item completes other writes afterwards.
            _response.SetException(e);
            return;
        }

        _response.SetResult(response);
    }
}
