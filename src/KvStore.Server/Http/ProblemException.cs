using KvStore.Node;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Http;

/// <summary>An error that the HTTP API itself has found.</summary>
internal sealed class ProblemException(Problem problem) : Exception(problem.Error.Message)
{
    public Problem Problem => problem;

    public static ProblemException Invalid(string message, int status = StatusCodes.Status400BadRequest) =>
        new(new Problem(NodeErrorCode.InvalidArgument, message) { Status = status });
}
