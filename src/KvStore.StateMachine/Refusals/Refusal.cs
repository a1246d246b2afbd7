using System.Globalization;
using System.Text;
using KvStore.Shared.Updates;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Transactions;

namespace KvStore.StateMachine.Refusals;

/// <summary>Why the state machine has refused a command: a numeric code and its arguments.</summary>
internal sealed class Refusal(RefusalCode code, params RefusalArgument[] arguments)
{
    public RefusalCode Code => code;

    public IReadOnlyList<RefusalArgument> Arguments => arguments;

    /// <summary>The code of the innermost refusal, without the context that encloses it.</summary>
    public RefusalCode Cause => arguments switch
    {
        [.., { Value: Refusal inner }] => inner.Cause,
        [{ Value: string text }] when code == RefusalCode.Text => LegacyRefusals.Recognize(text),
        _ => code,
    };

    /// <summary>Returns this refusal or the nested one with the given code, or null.</summary>
    public Refusal? Find(RefusalCode wanted) =>
        code == wanted ? this : arguments is [.., { Value: Refusal inner }] ? inner.Find(wanted) : null;

    /// <summary>The details if the innermost refusal is that of an atomic update, and otherwise null.</summary>
    public UpdateRefusedException? Update => arguments switch
    {
        [.., { Value: Refusal inner }] => inner.Update,
        [_, { Value: ulong failure }, { Value: long or ulong } detail] when code == RefusalCode.UpdateRefused =>
            new((UpdateFailure)failure, detail.Value is ulong number ? (long)number : (long)detail.Value),
        _ => null,
    };

    /// <summary>The error message. Apply must never store or hash it, because any release can reword it.</summary>
    public string Message => Format(RefusalMessages.TemplateOf)
        + (Find(RefusalCode.FieldHasWrongType) is { Arguments: [.., { Value: string type }] }
            ? IndexValues.ExampleOf(type) : "");

    /// <summary>Fills in the template of the code. An argument that does not fit it is shown as '?'.</summary>
    public string Format(Func<RefusalCode, string> templateOf)
    {
        var template = CompositeFormat.Parse(templateOf(code));
        var values = new object?[template.MinimumArgumentCount];
        for (var i = 0; i < values.Length; i++)
            values[i] = i >= arguments.Length ? "?" : arguments[i].Value switch
            {
                // No template repeats a nested refusal, which would double the text at every level.
                Refusal inner => template.Format.AsSpan().Count($"{{{i}}}") > 1 ? "?" : inner.Format(templateOf),
                byte[] entry when code == RefusalCode.UniqueViolation => IndexValues.Describe(entry),
                byte[] key => KeyText.Of(key),
                ulong when code == RefusalCode.UpdateRefused => Update?.Message ?? "?",
                ulong flaw when code == RefusalCode.FlawedValue => ValueFlaws.Explain((ValueFlaw)flaw),
                ulong when code == RefusalCode.FlawedRecord
                    && arguments is [.., { Value: ulong cause }, { Value: ulong offset }] =>
                    RecordFlaws.Describe((RecordFlaw)cause, offset),
                var other => other,
            };
        return string.Format(CultureInfo.InvariantCulture, template, values);
    }
}
