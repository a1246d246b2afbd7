namespace Samples;

public sealed record Customer(string Id, string Email);
