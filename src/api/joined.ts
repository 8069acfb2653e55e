/** What `Tabring` needs only after it has joined. A page loads it while it joins. */
export { askResult, refuseQuestion } from './ask.ts';
export { checkTuning } from './check-tuning.ts';
export { describeEvent } from './describe-event.ts';
export { withBudget } from './limits.ts';
export { Meter } from './meter.ts';
export { PeerWatches } from './peer-watch.ts';
export { PipeGate } from './pipe-gate.ts';
export { relocate } from './relocation.ts';
export { takeSnapshot } from './take-snapshot.ts';
