namespace KvStore.Linearizability.Indexes;

/// <summary>The type of a <see cref="ModelField"/>, which determines how its values compare.</summary>
public enum ModelFieldType { Text, Integer, Number, Time, Tenant }
