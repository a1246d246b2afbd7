namespace KvStore.Node.Measures;

/// <summary>The user and the client that made a call.</summary>
/// <param name="User">Empty for an anonymous caller.</param>
/// <param name="Client">
/// The client's address as a string or an IP address. Only a report formats it, so that a call allocates nothing.
/// </param>
internal readonly record struct CallOrigin(string User, object? Client);
