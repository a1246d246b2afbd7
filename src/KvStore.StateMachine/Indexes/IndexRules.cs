using System.Text;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.Indexes;

/// <summary>The rules for the definition of an index that do not depend on the cluster.</summary>
internal static class IndexRules
{
    /// <summary>Returns why the definition is invalid, or null if it is valid.</summary>
    public static Refusal? Problem(IndexDefinition index)
    {
        if (index.Name.Length is 0 or > IndexLimits.NameLengthMax
            || !index.Name.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_'))
            return new(RefusalCode.InvalidIndexName, IndexLimits.NameLengthMax);
        if (index.Prefix.Length > IndexLimits.PrefixBytesMax)
            return new(RefusalCode.IndexPrefixTooLong, index.Prefix.Length, IndexLimits.PrefixBytesMax);
        if (index.Fields.Count is 0 or > IndexLimits.FieldsMax)
            return new(RefusalCode.InvalidFieldCount, index.Fields.Count, IndexLimits.FieldsMax);
        if (IsTenant(index.Fields[^1]) || index.Fields.Skip(1).Any(IsTenant))
            return new(RefusalCode.MisplacedTenantField);
        return index.Fields.Count(field => field.Each) > 1 ? new(RefusalCode.SeveralArrayFields)
            : index.Fields.Select(Problem).FirstOrDefault(problem => problem is not null);
    }

    private static bool IsTenant(IndexField field) => field.Type == IndexFieldType.Tenant;

    private static Refusal? Problem(IndexField field)
    {
        if (IsTenant(field))
            return field is { Pointer: "", Lowercase: false, Each: false, Fold: false, Required: false }
                && field.Segments is > 0 and <= IndexLimits.SegmentsMax
                && Encoding.UTF8.GetByteCount(field.Subprefix) <= IndexLimits.SubprefixBytesMax
                    ? null
                    : new(RefusalCode.InvalidTenantField, IndexLimits.SegmentsMax, IndexLimits.SubprefixBytesMax);
        if (Encoding.UTF8.GetByteCount(field.Pointer) > IndexLimits.PointerBytesMax
            || !FieldPointer.IsValid(field.Pointer))
            return new(RefusalCode.InvalidPointer,
                string.Concat(field.Pointer.EnumerateRunes().Take(IndexLimits.PointerBytesMax)),
                IndexLimits.PointerBytesMax);
        if (field.Type is < IndexFieldType.Text or > IndexFieldType.Uuid)
            return new(RefusalCode.UnknownFieldType, field.Pointer, (int)field.Type);
        if (field.Segments > 0 || field.Subprefix.Length > 0)
            return new(RefusalCode.SegmentsWithoutTenant, field.Pointer);
        return (field.Lowercase || field.Fold) && field.Type != IndexFieldType.Text
            ? new(RefusalCode.LowercaseWithoutText, field.Pointer) : null;
    }
}
