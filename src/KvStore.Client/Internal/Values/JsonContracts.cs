using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace KvStore.Client.Internal.Values;

/// <summary>
/// Finds the JSON contracts of a type. By default, System.Text.Json silently drops fields, members without a public
/// setter and the members of derived types. A type that can suffer from that gets contracts that prevent it. All other
/// types keep the contract of the given options, and with it the generated fast path. Thread-safe.
/// </summary>
internal sealed class JsonContracts
{
    private readonly ConcurrentDictionary<Type, ValueContract?> _contracts = new();
    private readonly JsonSerializerOptions _original;
    private readonly JsonSerializerOptions _writing;
    private readonly JsonSerializerOptions _readingOriginal;

    /// <summary>The options for reading, from those that restore every member to the original ones.</summary>
    private readonly JsonSerializerOptions[] _reading;

    public JsonContracts(JsonSerializerOptions options)
    {
        _original = options;
        _writing = WithFields(options, DerivedTypeGuard.AddTo);

        // Only reads get the converter, because it disables the fast path. That of the application takes precedence.
        _readingOriginal = new JsonSerializerOptions(options) { Converters = { new DurationConverter() } };
        _readingOriginal.MakeReadOnly();
        _reading =
        [
            WithFields(_readingOriginal, HiddenSetters.AddTo), WithFields(_readingOriginal, static _ => { }),
            _readingOriginal,
        ];
    }

    /// <summary>Returns null if the options have no metadata for the type.</summary>
    public ValueContract? Find(Type type) =>
        _contracts.GetOrAdd(type, static (missing, self) => self.Choose(missing), this);

    private static JsonSerializerOptions WithFields(JsonSerializerOptions original, Action<JsonTypeInfo> modify)
    {
        var copy = new JsonSerializerOptions(original)
        {
            IncludeFields = true,
            TypeInfoResolver =
                original.TypeInfoResolver?.WithAddedModifier(info => AdaptFields(info, original))
                    .WithAddedModifier(modify),
        };
        copy.MakeReadOnly();
        return copy;
    }

    /// <summary>Stored values may lack the fields that the original options omit, and a delegate is not data.</summary>
    private static void AdaptFields(JsonTypeInfo info, JsonSerializerOptions original)
    {
        if (info.Kind != JsonTypeInfoKind.Object) return;

        var known = original.GetTypeInfo(info.Type).Properties.Select(member => member.Name);
        foreach (var field in info.Properties.ExceptBy(known, member => member.Name))
        {
            field.IsRequired = false;
            if (typeof(Delegate).IsAssignableFrom(field.PropertyType)) field.Get = null;
        }
    }

    private ValueContract? Choose(Type type)
    {
        if (!_original.TryGetTypeInfo(type, out var original)) return null;

        try
        {
            var survey = new TypeSurvey(type, _original, _writing);
            return new ValueContract(survey.NeedsOwnContract ? _writing.GetTypeInfo(type) : original,
                survey.DoubtfulMembers.Count > 0 ? _reading : [_readingOriginal])
            {
                DoubtfulMembers = survey.DoubtfulMembers,
                NeedsRoundTrip = survey.NeedsRoundTrip,
                Refusal = survey.Refusal,
            };
        }
        catch (Exception e) when (e is InvalidOperationException or NotSupportedException)
        {
            // For example, a field has the JSON name of a property. The stored values of the type remain readable.
            return new ValueContract(original, [_readingOriginal])
            {
                Refusal = $"Its public fields cannot be stored. {e.Message} Mark the field with [JsonIgnore].",
            };
        }
    }
}
