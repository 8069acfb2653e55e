/** What `Tabring` needs only after it has joined. A page loads it while it joins. */
export { askResult, refuseQuestion } from './messages/ask.ts';
export { checkTuning } from './check-tuning.ts';
export { describeEvent } from './monitoring/describe-event.ts';
export { decodeError, toErrorData } from './messages/error-data.ts';
export { withBudget } from './messages/limits.ts';
export { mergeWith } from './lifecycle/merge.ts';
export { Meter } from './monitoring/meter.ts';
export { PeerWatches } from './monitoring/peer-watch.ts';
export { PipeGate } from './pipes/pipe-gate.ts';
export { relocate } from './lifecycle/relocation.ts';
export { takeSnapshot } from './monitoring/take-snapshot.ts';
