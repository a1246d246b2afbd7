using System.Linq.Expressions;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using KvStore.Client;
using KvStore.Client.Indexes;

namespace KvStore.Collections.Internal;

/// <summary>
/// Translates the properties that an index selects into JSON Pointers and field types. It asks the serializer for the
/// stored names, so that renaming a property changes the index's definition, which the cluster then refuses.
/// </summary>
internal sealed class IndexedProperties(Func<IKvSerializer, IndexedField[]> resolve)
{
    public static IndexedProperties Of(KvIndexField[] fields)
    {
        if (fields.Any(field => field is { Type: KvIndexFieldType.Tenant }))
            throw new KvInvalidArgumentException(
                "An index of a collection cannot declare a tenant field. Use a KvTenantCollection, which puts the "
                + "tenant into its keys and adds the field to all its indexes.");
        IndexedField[] given = [.. fields.Select(field => new IndexedField(field))];
        return new(_ => given);
    }

    public static IndexedProperties Of<T>(string index, Expression<Func<T, object?>>[] selectors)
    {
        LambdaExpression[] given = [.. selectors];
        return new(serializer => serializer is KvJsonSerializer json
            ? [.. given.Select(selector => Resolve(json.GetTypeInfo<T>(), selector, index))]
            : throw new KvInvalidArgumentException(
                $"The index '{index}' selects properties, but {serializer.GetType().Name} does not reveal their JSON "
                + $"names. Declare its fields as {nameof(KvIndexField)} objects."));
    }

    /// <exception cref="KvInvalidArgumentException">A selector is not a property that can be indexed.</exception>
    public IndexedField[] For(IKvSerializer serializer) => resolve(serializer);

    private static IndexedField Resolve(JsonTypeInfo record, LambdaExpression selector, string index)
    {
        var body = selector.Body is UnaryExpression { NodeType: ExpressionType.Convert } boxing
            ? boxing.Operand : selector.Body;
        var original = body is MethodCallExpression { Method.Name: nameof(string.ToLowerInvariant) } call
            ? call.Object : null;
        var (pointer, contract) = ("", record);
        foreach (var member in PathOf(original ?? body))
        {
            var property = contract.Properties.FirstOrDefault(
                    each => each.Get is not null && (each.AttributeProvider as MemberInfo)?.Name == member)
                ?? throw Refusal($"the serializer does not store '{member}' as a JSON member");
            if (IsOmitted(property, record.Options))
                throw Refusal($"the serializer omits values of '{member}', whose records would be missing from the "
                    + "index unless it has [JsonIgnore(Condition = JsonIgnoreCondition.Never)]");
            pointer += "/" + property.Name.Replace("~", "~0", StringComparison.Ordinal)
                .Replace("/", "~1", StringComparison.Ordinal);
            contract = ContractOf(property, record.Options);
        }
        var isArray = contract.Kind == JsonTypeInfoKind.Enumerable;
        if (isArray) contract = record.Options.GetTypeInfo(WithoutNullable(contract.ElementType!));
        var nameOfMember = MemberNamesOf(contract);
        var type = (nameOfMember is null ? TypeOf(contract.Type) : KvIndexFieldType.Text)
            ?? throw Refusal($"the type {contract.Type.Name} is not a type of an index field");
        return new(new(pointer, type) { IsLowercase = original is not null, IsArray = isArray }, nameOfMember,
            IsSingle: WithoutNullable(contract.Type) == typeof(float));

        IEnumerable<string> PathOf(Expression? expression) => expression switch
        {
            ParameterExpression => [],
            MemberExpression { Member.Name: "Value", Expression: { } nullable }
                when Nullable.GetUnderlyingType(nullable.Type) is not null => PathOf(nullable),
            MemberExpression access => PathOf(access.Expression).Append(access.Member.Name),
            _ => throw Refusal("the cluster indexes only stored properties, and cannot compute values"),
        };

        KvInvalidArgumentException Refusal(string cause) => new(
            $"The index '{index}' cannot have the field '{selector}', because {cause}. Store the value in a property "
            + $"of its own, or declare the field as a {nameof(KvIndexField)}.");
    }

    /// <summary>Whether the serializer leaves out values other than null, such as 0 or false.</summary>
    private static bool IsOmitted(JsonPropertyInfo property, JsonSerializerOptions options)
    {
        var (member, type) = ((MemberInfo)property.AttributeProvider!, property.PropertyType);
        var own = member.GetCustomAttribute<JsonIgnoreAttribute>(inherit: false)?.Condition;
        if (own is null && property.Set is null && ContractOf(property, options).Kind != JsonTypeInfoKind.Enumerable
            && (member is FieldInfo ? options.IgnoreReadOnlyFields : options.IgnoreReadOnlyProperties))
            return true;
        return (own ?? options.DefaultIgnoreCondition) switch
        {
            JsonIgnoreCondition.WhenWritingDefault => type.IsValueType && Nullable.GetUnderlyingType(type) is null,
            JsonIgnoreCondition.WhenWriting => true,
            _ => false,
        };
    }

    /// <summary>Returns the contract of a property's type, with the converter that the property itself names.</summary>
    private static JsonTypeInfo ContractOf(JsonPropertyInfo property, JsonSerializerOptions options)
    {
        if (property.CustomConverter is not { } converter)
            return options.GetTypeInfo(WithoutNullable(property.PropertyType));
        options = new JsonSerializerOptions(options);
        options.Converters.Insert(0, converter);
        return options.GetTypeInfo(property.PropertyType);
    }

    /// <summary>Returns null unless the type is an enum whose members are stored as text.</summary>
    private static Func<long, string>? MemberNamesOf(JsonTypeInfo contract)
    {
        var type = WithoutNullable(contract.Type);
        if (!type.IsEnum || Enum.GetNames(type) is not [var name, ..]
            || JsonSerializer.SerializeToElement(Enum.Parse(type, name), contract).ValueKind != JsonValueKind.String)
            return null;
        return number => JsonSerializer.SerializeToElement(Enum.ToObject(type, number), contract).ToString();
    }

    private static KvIndexFieldType? TypeOf(Type property)
    {
        var type = WithoutNullable(property);
        if (type == typeof(Guid)) return KvIndexFieldType.Uuid;
        if (type == typeof(DateTimeOffset) || type == typeof(DateOnly)) return KvIndexFieldType.Time;
        return Type.GetTypeCode(type) switch
        {
            TypeCode.String or TypeCode.Char => KvIndexFieldType.Text,
            TypeCode.Boolean => KvIndexFieldType.Boolean,
            >= TypeCode.SByte and <= TypeCode.UInt64 => KvIndexFieldType.Integer,
            TypeCode.Single or TypeCode.Double or TypeCode.Decimal => KvIndexFieldType.Number,
            TypeCode.DateTime => KvIndexFieldType.Time,
            _ => null,
        };
    }

    private static Type WithoutNullable(Type type) => Nullable.GetUnderlyingType(type) ?? type;
}
