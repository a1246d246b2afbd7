// A CommonJS module with --module node16 compiles only if the package has CommonJS declarations.
import { Client } from "@kvstore/client";
import { startNode } from "@kvstore/client/testing";

export const connect = async (): Promise<Client> => (await startNode()).createClient();
