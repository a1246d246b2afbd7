namespace KvStore.Server.WebConsole;

/// <summary>The console refuses a request. The browser shows the message.</summary>
internal sealed class ConsoleRefusedException(int status, string message) : Exception(message)
{
    public int Status => status;
}
