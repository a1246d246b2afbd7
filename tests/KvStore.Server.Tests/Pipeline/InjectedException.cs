namespace KvStore.Server.Tests.Pipeline;

/// <summary>A bug that a test injects into the code of a request.</summary>
internal sealed class InjectedException() : Exception("injected");
