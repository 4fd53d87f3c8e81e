// Runs the commands of tests/server/limits/refusals.rs. Argument: the server.
"use strict";

const readline = require("node:readline");
const zookeeper = require("node-zookeeper-client");

const client = zookeeper.createClient(process.argv[2], { sessionTimeout: 6000 });
const codeOf = (send) => new Promise((resolve) => send((error) => resolve(error ? error.code : 0)));

const commands = {
  session: () => client.getSessionId().toString("hex"),
  lock: () => codeOf((done) => client.create("/app/lock-", zookeeper.CreateMode.EPHEMERAL_SEQUENTIAL, done)),
  watch: () => codeOf((done) => client.exists("/app", () => {}, done)),
  multi: () => codeOf((done) => client.transaction().setData("/app", Buffer.alloc(8000), -1).commit(done)),
  set: async (count, bytes) => {
    const set = () => codeOf((done) => client.setData("/app", Buffer.alloc(bytes), done));
    return (await Promise.all(Array.from({ length: count }, set))).find((code) => code !== 0) ?? 0;
  },
};

client.once("connected", async () => {
  console.log("ready");
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [name, ...numbers] = line.split(" ");
    console.log(`${line} -> ${await commands[name](...numbers.map(Number))}`);
  }
  client.close();
});
client.connect();
