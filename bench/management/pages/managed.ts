import { Tabring } from '../../../src/index.ts';
import { manage, type Manager } from '../../../src/services/management/index.ts';
import { objects } from '../../../src/services/objects/index.ts';
import { Counter } from '../counter.ts';
import { withOnly } from '../policy.ts';

/** A page with a manager whose loops are off until the policy turns them on. Its version is in local storage. */
declare global {
  interface Window {
    managed: ManagedPage | undefined;
  }
}

export interface ManagedPage {
  readonly ring: Tabring;
  readonly manager: Manager;
  readonly version: string;
  /** Keeps the page busy. */
  block(forMs: number): void;
  /** Starts a `put` and a call of a shared object once a second. They continue after a reload. */
  startCalls(): void;
  /** Resolves to the outcomes of all these calls: `ok`, or the error. */
  stopCalls(): Promise<Record<string, number>>;
}

/** The time for which the handler `report/1` blocks the page. */
const REPORT_MS = 80;

const version = localStorage.getItem('version') ?? '1';
const ring = await Tabring.join({
  replicationDegree: 4, // The benchmark waits for that number of cells.
  network: 'managed',
  role: 'member',
  placement: 'spread',
  version,
});
window.benchRing = ring;
const space = objects(ring, { classes: [Counter] });
const manager = manage(ring, {
  space,
  version,
  defaults: withOnly({}),
  restart,
});
manager.onDecision(({ loop, kind, text }) => console.log(`${loop} ${kind}: ${text}`));

function block(forMs: number): number {
  const endMs = performance.now() + forMs;
  let rounds = 0;
  while (performance.now() < endMs) rounds += 1;
  return rounds;
}

ring.handle('report/1', () => block(REPORT_MS));

let isRestarting = false;
const open = new Set<Promise<void>>();
const outcomes = (): Record<string, number> =>
  JSON.parse(sessionStorage.getItem('outcomes') ?? '{}');

function count(outcome: string): void {
  sessionStorage.setItem(
    'outcomes',
    JSON.stringify({ ...outcomes(), [outcome]: (outcomes()[outcome] ?? 0) + 1 }),
  );
}

/** A page that unloads cannot learn the outcome of its own calls, so it lets them end first. */
async function restart(): Promise<void> {
  isRestarting = true;
  await Promise.all(open);
  location.reload();
}

function call(): void {
  if (isRestarting || !sessionStorage.getItem('isCalling')) return;
  for (const work of [
    ring.put(`key ${ring.environment.random()}`, 1),
    space.get(Counter, 'calls').add(),
  ]) {
    const done: Promise<void> = work
      .then(
        () => count('ok'),
        (error: unknown) => count(String(error)),
      )
      .finally(() => open.delete(done));
    open.add(done);
  }
  ring.after(1_000, call);
}

call();
window.managed = {
  ring,
  manager,
  version,
  block,
  startCalls() {
    sessionStorage.setItem('isCalling', 'yes');
    call();
  },
  async stopCalls() {
    sessionStorage.removeItem('isCalling');
    await Promise.all(open);
    const all = outcomes();
    sessionStorage.removeItem('outcomes');
    return all;
  },
};
