namespace Samples;

/// <summary>The caller chooses the id, so a repeated request places no second order.</summary>
public sealed record Order(long Id, string Customer, string Product, int Count);
