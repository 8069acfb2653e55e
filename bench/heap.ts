import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

/** Bytes that live objects take, garbage not counted. */
export function heapBytes(): number {
  collect();
  return process.memoryUsage().heapUsed;
}
