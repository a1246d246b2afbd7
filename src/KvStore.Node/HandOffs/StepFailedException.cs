namespace KvStore.Node.HandOffs;

/// <summary>A step of a hand-off has not succeeded. Every step can be repeated.</summary>
internal sealed class StepFailedException(StepFailure failure, string message) : Exception(message)
{
    public StepFailure Failure => failure;
}
