/*
 * Loaded into a server's process with `--import`. A step is a call that changes a vault's files, or that makes a change in
 * its database durable.
 *
 * - With KILL_AT=N, the process is killed before its step N.
 * - With PAUSE_AT=N, the first N steps after SIGUSR2 wait for each other. The process then stops until SIGCONT.
 */

import fs from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { Socket } from 'node:net';

const { KILL_AT, PAUSE_AT } = process.env;
const waiting = [];
let stepCount = 0;
let isArmed = false;

process.on('SIGUSR2', () => {
  isArmed = true;
  console.log('armed');
});

function step() {
  if (++stepCount === Number(KILL_AT)) process.kill(process.pid, 'SIGKILL');
  if (!isArmed) return undefined;
  return new Promise(resolve => {
    if (waiting.push(resolve) < Number(PAUSE_AT)) return;
    isArmed = false;
    console.log('paused');
    process.kill(process.pid, 'SIGSTOP');
    for (const resume of waiting) resume();
  });
}

function watch(object, name, isStep) {
  const original = object[name];
  object[name] = function (...values) {
    const pause = isStep(values) ? step() : undefined;
    return pause ? pause.then(() => original.apply(this, values)) : original.apply(this, values);
  };
}

const file = await fs.open(process.execPath);
await file.close();
watch(Object.getPrototypeOf(file), 'appendFile', () => true);
watch(fs, 'rename', paths => paths.some(path => /[\da-f]{64}/.test(path)));
watch(Socket.prototype, 'write', ([data]) =>
  /commit\0|insert into tabring_(records|blobs)/.test(data),
);
syncBuiltinESMExports();
