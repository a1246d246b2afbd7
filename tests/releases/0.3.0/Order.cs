/// <summary>The stored Orleans state names this type as "Order, compat", so it has no namespace.</summary>
public sealed record Order(string Item, int Count);
