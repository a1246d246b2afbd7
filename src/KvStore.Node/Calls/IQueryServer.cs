using KvStore.Node.Peer;
using KvStore.StateMachine.Commands;

namespace KvStore.Node.Calls;

/// <summary>Answers the <see cref="GroupQueries"/> that reach this node.</summary>
internal interface IQueryServer
{
    /// <summary>Calls <paramref name="completed"/> once, on any thread, with the result or with an error.</summary>
    void Serve(GroupQuery query, Action<CommandResult, NodeError?> completed);
}
