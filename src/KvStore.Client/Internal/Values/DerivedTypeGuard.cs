using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace KvStore.Client.Internal.Values;

/// <summary>Makes a contract refuse an object of a derived type, which it would write as one of its own type.</summary>
internal static class DerivedTypeGuard
{
    public static void AddTo(JsonTypeInfo contract)
    {
        var asksForBaseType = contract.PolymorphismOptions?.UnknownDerivedTypeHandling
            is not (null or JsonUnknownDerivedTypeHandling.FailSerialization);
        if (contract.Kind != JsonTypeInfoKind.Object || contract.Type.IsSealed || asksForBaseType) return;

        var ownCallback = contract.OnSerializing;
        contract.OnSerializing = value =>
        {
            if (value.GetType() != contract.Type) Check(contract, value.GetType());
            ownCallback?.Invoke(value);
        };
    }

    /// <exception cref="NotSupportedException">The serializer adds the path of the object to the message.</exception>
    private static void Check(JsonTypeInfo declared, Type actual)
    {
        var lost = declared.Options.TryGetTypeInfo(actual, out var derived)
            ? WrittenNames(derived).Except(WrittenNames(declared)).ToList() : null;
        // No read can return an abstract type, so only the members matter.
        if (declared.Type.IsAbstract && lost is []) return;

        var members = lost is [_, ..] ? $", without '{string.Join("', '", lost)}'" : "";
        throw new NotSupportedException(
            $"An object of the type {actual.Name} would be stored as {declared.Type.Name}{members}. Add "
            + $"[JsonDerivedType(typeof({actual.Name}), \"NAME\")] to {declared.Type.Name}, or declare the derived "
            + $"type. {ValueContract.UpgradeHint}");
    }

    private static IEnumerable<string> WrittenNames(JsonTypeInfo contract) =>
        contract.Properties.Where(member => member.Get is not null).Select(member => member.Name);
}
