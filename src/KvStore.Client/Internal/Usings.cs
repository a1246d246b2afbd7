// kvstore.v1 also defines a type named Operation. Inside the SDK, the name refers to the client's own class.
global using Operation = KvStore.Client.Internal.Operations.Operation;
