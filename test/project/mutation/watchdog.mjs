/* A thread of `suite.ts`. When the process has used the processor time that it was given, prints a line and ends it. */
import { writeSync } from 'node:fs';
import { parentPort } from 'node:worker_threads';

let limit = { untilMs: Infinity, line: '' };
parentPort.on('message', next => (limit = next));

setInterval(() => {
  const { user, system } = process.cpuUsage();
  if ((user + system) / 1_000 < limit.untilMs) return;
  writeSync(1, `\n${limit.line}\n`);
  process.kill(process.pid, 'SIGKILL');
}, 200);
