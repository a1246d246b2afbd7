using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using KvStore.Client.Internal.Values;

namespace KvStore.Client;

/// <summary>Stores typed values as UTF-8 JSON, with System.Text.Json. Thread-safe.</summary>
/// <remarks>
/// Whatever the options say, this serializer also stores public fields, and reads private setters and auto-properties
/// without a setter. It refuses a value that a read would not restore, such as an object of an undeclared derived type.
/// <see cref="JsonIgnoreAttribute"/> leaves a member out. A <see cref="TimeSpan"/> is also read from an ISO 8601
/// duration, which the other SDKs write.
/// </remarks>
public sealed class KvJsonSerializer : IKvSerializer
{
    private const string Guarded = "Trimming and Native AOT disable JsonSerializer.IsReflectionEnabledByDefault.";

    /// <summary>
    /// The JSON contracts. In <see cref="Default"/> they are null until first use, so that clients without typed
    /// values load no JSON code.
    /// </summary>
    private JsonContracts? _contracts;

    /// <summary>Creates a serializer with a copy of the given options.</summary>
    public KvJsonSerializer(JsonSerializerOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        _contracts = ContractsOf(new JsonSerializerOptions(options));
    }

    /// <summary>
    /// Creates a serializer that needs no reflection, for trimmed and Native AOT applications. It uses the options of
    /// the context. Declare <c>[JsonSourceGenerationOptions(JsonSerializerDefaults.Web)]</c> on the context to write
    /// the same JSON as <see cref="Default"/>.
    /// </summary>
    /// <param name="context">A source-generated context that lists every type of value.</param>
    public KvJsonSerializer(JsonSerializerContext context)
    {
        ArgumentNullException.ThrowIfNull(context);
        _contracts = new JsonContracts(context.Options);
    }

    private KvJsonSerializer()
    {
    }

    /// <summary>
    /// The serializer that clients use by default. It uses reflection and <see cref="JsonSerializerDefaults.Web"/>, so
    /// it writes property names in camel case and reads them in any case.
    /// </summary>
    public static KvJsonSerializer Default { get; } = new();

    private JsonContracts Contracts =>
        _contracts ??= ContractsOf(new JsonSerializerOptions(JsonSerializerDefaults.Web));

    /// <inheritdoc/>
    public KvBytes Serialize<T>(T value) => ContractOf<T>().Write(value);

    /// <inheritdoc/>
    public T? Deserialize<T>(KvBytes bytes) => ContractOf<T>().Read<T>(bytes.Span);

    /// <summary>Returns the JSON contract with which a type is stored, including the names of its members.</summary>
    /// <exception cref="NotSupportedException">The serializer has no metadata for the type.</exception>
    public JsonTypeInfo<T> GetTypeInfo<T>() => (JsonTypeInfo<T>)ContractOf<T>().Writing;

    private ValueContract ContractOf<T>() => Contracts.Find(typeof(T))
        ?? throw new NotSupportedException(
            $"The serializer has no JSON metadata for {typeof(T)}. Add [JsonSerializable] for that type to a "
            + "JsonSerializerContext, and set KvClientOptions.Serializer to a KvJsonSerializer with that context.");

    private static JsonContracts ContractsOf(JsonSerializerOptions options)
    {
        options.TypeInfoResolver ??= ReflectionIfEnabled();
        options.MakeReadOnly();
        return new JsonContracts(options);
    }

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = Guarded)]
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = Guarded)]
    private static IJsonTypeInfoResolver ReflectionIfEnabled() => JsonSerializer.IsReflectionEnabledByDefault
        ? new DefaultJsonTypeInfoResolver() : JsonTypeInfoResolver.Combine();
}
