using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace KvStore.Jepsen.Workloads.Serializability;

/// <summary>A call with what its client saw. For <c>RunAsync</c>, these are the steps of the last attempt.</summary>
internal sealed class GeneratedCall
{
    /// <summary>The refusals that have no <c>KvErrorReason</c>.</summary>
    public const string Fenced = "Fenced", LeaseNotFound = "LeaseNotFound", Abandoned = "Abandoned";

    public static readonly JsonSerializerOptions Json = new()
    {
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault,
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
        Converters = { new JsonStringEnumConverter() },
    };

    public long Began { get; set; }

    public long Ended { get; set; }

    public List<Step> Steps { get; set; } = [];

    /// <summary>The result of each step that has returned one.</summary>
    public List<string> Results { get; set; } = [];

    /// <summary>The fencing token, or 0.</summary>
    public ulong Fence { get; set; }

    /// <summary>Why the call wrote nothing, or null.</summary>
    public string? Refusal { get; set; }

    /// <summary>Whether the call may take effect at any time after its beginning, or never.</summary>
    public bool IsUnknown { get; set; }

    public CounterLeases CounterLeases { get; set; }

    public override string ToString() => JsonSerializer.Serialize(this, Json);
}

/// <summary>What happens to the lease of a key that the nodes increment for <c>AddAsync</c>.</summary>
internal enum CounterLeases
{
    Kept,

    /// <summary>The cluster version is below 10.</summary>
    Detached,

    /// <summary>The call overlaps the upgrade to version 10, which reaches each group at its own time.</summary>
    KeptOrDetached,
}
