using System.Globalization;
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

    /// <summary>The error message. Apply must never store or hash it, because any release can reword it.</summary>
    public string Message => Format(RefusalMessages.TemplateOf);

    public string Format(Func<RefusalCode, string> templateOf) =>
        string.Format(CultureInfo.InvariantCulture, templateOf(code), Array.ConvertAll(arguments, argument =>
            argument.Value switch
            {
                Refusal inner => inner.Format(templateOf),
                byte[] key => KeyText.Of(key),
                var other => other,
            }));
}
