// Calls the health service at the address in the argument, and prints the encoded replies.
import { once } from "node:events";
import { Client, credentials, status } from "@grpc/grpc-js";

const client = new Client(process.argv[2], credentials.createInsecure());

/** @type {(message: Buffer) => Buffer} */
const encode = (message) => message;
/** @type {(message: Buffer) => string} */
const decode = (message) => message.toString("hex");

/** @type {(request: Buffer) => Promise<string>} */
const check = (request) =>
  new Promise((resolve) => {
    client.makeUnaryRequest("/grpc.health.v1.Health/Check", encode, decode, request, (error, reply) =>
      resolve(error ? `error: ${status[error.code]}` : `check: ${reply}`),
    );
  });

console.log(await check(Buffer.alloc(0)));
console.log(await check(Buffer.from("\x0a\x07missing"))); // field 1 is the name of a service

const stream = client.makeServerStreamRequest("/grpc.health.v1.Health/Watch", encode, decode, Buffer.alloc(0));
const [first] = await once(stream, "data");
console.log(`watch: ${first}`);
stream.cancel();
await once(stream, "error");
client.close();
