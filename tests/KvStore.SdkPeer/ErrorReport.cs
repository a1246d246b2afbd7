using System.Text.Json;
using KvStore.Client;

namespace KvStore.SdkPeer;

/// <summary>An exception, converted to the error format that the drivers of all SDKs report.</summary>
internal sealed record ErrorReport(string Code, string Message, string? Reason = null, bool IsTransient = false,
    bool OutcomeUnknown = false, long? CurrentValue = null)
{
    public static ErrorReport Of(Exception error) => error switch
    {
        KvException e => new(CodeOf(e), e.Message, UpperCase(e.Reason.ToString()), e.IsTransient, e.OutcomeUnknown,
            (e as KvPreconditionFailedException)?.CurrentValue),
        ArgumentException or FormatException => new("INVALID_ARGUMENT", error.Message),
        OperationCanceledException => new("CANCELLED", error.Message),
        ObjectDisposedException => new("CLOSED", error.Message),
        _ => new("UNEXPECTED", error.ToString()),
    };

    private static string CodeOf(KvException error) => error switch
    {
        KvPreconditionFailedException => "FAILED_PRECONDITION",
        KvPermissionDeniedException => "UNAUTHENTICATED",
        KvTimeoutException => "DEADLINE_EXCEEDED",
        _ => UpperCase(error.GetType().Name["Kv".Length..^nameof(Exception).Length]),
    };

    private static string UpperCase(string name) => JsonNamingPolicy.SnakeCaseUpper.ConvertName(name);
}
