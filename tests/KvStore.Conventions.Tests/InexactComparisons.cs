using System.Reflection;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace KvStore.Conventions.Tests;

/// <summary>
/// Finds the calls that may use the generated <c>Equals</c> of a protobuf message with optional fields, which ignores
/// whether such a field is set.
/// </summary>
internal static class InexactComparisons
{
    private const BindingFlags Declared = BindingFlags.DeclaredOnly | BindingFlags.Public | BindingFlags.NonPublic
        | BindingFlags.Instance | BindingFlags.Static;

    private static readonly string[] Equalities = ["Equals", "op_Equality", "op_Inequality"];
    private static readonly string[] Searches = ["Contains", "IndexOf", "LastIndexOf", "Remove"];

    /// <summary>Returns the methods that contain such a call. Generated equality counts at its callers.</summary>
    public static IEnumerable<MethodBase> In(Type type) =>
        from caller in type.GetMembers(Declared).OfType<MethodBase>()
        let isGenerated = type.IsAssignableTo(typeof(IMessage)) || caller.IsDefined(typeof(CompilerGeneratedAttribute))
        where !(isGenerated && Equalities.Contains(caller.Name)) && MethodCalls.Of(caller).Any(IsInexact)
        select caller;

    /// <summary>A comparison of objects also counts, because its call does not show their types.</summary>
    private static bool IsInexact(MethodBase call) => (call.DeclaringType == typeof(object) && call.Name == "Equals")
        || ComparedTypes(call).Any(type => HasOptionalField(type, seen: []));

    private static IEnumerable<Type> ComparedTypes(MethodBase call)
    {
        var parameters = call.GetParameters().Where(each => !each.IsOut).Select(each => each.ParameterType).ToList();
        if (parameters.Exists(IsComparer)) return [];
        if (Equalities.Contains(call.Name) || Searches.Contains(call.Name)) return parameters;

        // Sets, dictionaries and LINQ use Equals wherever another overload takes a comparer.
        return from overload in call.DeclaringType!.GetMember(call.Name, Declared).OfType<MethodBase>()
               where TypeArgumentsOf(overload).Length == TypeArgumentsOf(call).Length
                   && OperandsOf(overload).SequenceEqual(OperandsOf(call))
               from parameter in overload.GetParameters()
               where IsComparer(parameter.ParameterType)
               let compared = parameter.ParameterType.GenericTypeArguments[0]
               select compared.IsGenericMethodParameter
                   ? TypeArgumentsOf(call)[compared.GenericParameterPosition] : compared;
    }

    private static bool IsComparer(Type type) =>
        type.IsGenericType && type.GetGenericTypeDefinition() == typeof(IEqualityComparer<>);

    private static IEnumerable<string?> OperandsOf(MethodBase method) =>
        method.GetParameters().Where(each => !IsComparer(each.ParameterType)).Select(each => each.Name);

    private static Type[] TypeArgumentsOf(MethodBase method) =>
        method.IsGenericMethod ? method.GetGenericArguments() : [];

    private static bool HasOptionalField(Type type, HashSet<Type> seen) =>
        seen.Add(type) && (FieldsOf(type).Any(IsOptional) || Contents(type).Any(each => HasOptionalField(each, seen)));

    private static bool IsOptional(FieldDescriptor field) =>
        field.ContainingOneof is { IsSynthetic: true } && field.FieldType != FieldType.Message;

    private static IEnumerable<FieldDescriptor> FieldsOf(Type type) =>
        type.GetProperty("Descriptor", BindingFlags.Public | BindingFlags.Static)?.GetValue(null)
            is MessageDescriptor message ? message.Fields.InDeclarationOrder() : [];

    /// <summary>Returns the types on whose equality that of a message, record, tuple or collection depends.</summary>
    private static IEnumerable<Type> Contents(Type type)
    {
        if (type.IsAssignableTo(typeof(IMessage)))
            return FieldsOf(type).Where(field => field.FieldType == FieldType.Message)
                .Select(field => field.MessageType.ClrType).OfType<Type>();

        var comparesFields = type.IsValueType || type.GetMethod("<Clone>$") is not null;
        return comparesFields
            ? type.GetFields(Declared & ~BindingFlags.Static).Select(field => field.FieldType)
            : type.GenericTypeArguments;
    }
}
