namespace Samples;

/// <summary>Sends the confirmation of an order. After a crash, it can be called again for the same order.</summary>
public delegate Task SendConfirmation(Order order);
