// Prints the name, the outcome and the length in units of each kind of wait.
const { execFile, spawnSync } = require("node:child_process");
const { once } = require("node:events");
const timers = require("node:timers/promises");
const { Worker } = require("node:worker_threads");

const ms = Number(process.argv[2]) * 1000;
const sleep = ["sleep", [process.argv[2]]];
const waits = {
  timeout: () => timers.setTimeout(ms, "late"),
  interval: async () => {
    let count = 0;
    for await (const _ of timers.setInterval(ms / 2)) if (++count === 2) return count;
  },
  abort: () => timers.setTimeout(99 * ms, "", { signal: AbortSignal.timeout(ms) }).catch((error) => error.name),
  atomics: () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms),
  worker: () => once(new Worker(`setTimeout(() => process.exit(3), ${ms})`, { eval: true }), "exit"),
  child: () => once(execFile(...sleep), "exit").then(([code]) => code),
  killed: () => spawnSync("sleep", ["infinity"], { timeout: ms }).signal,
};

(async () => {
  for (const [name, wait] of Object.entries(waits)) {
    await timers.setImmediate();
    const began = Date.now();
    console.log(name, String(await wait()), (Date.now() - began) / ms);
  }
})();
