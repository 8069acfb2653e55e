import { TabringError, type PeerId, type Tabring } from 'tabring';

/** What a tab can be told to do. */
export type Trouble = 'overload' | 'pause' | 'flood' | 'close';

/** The things that a real page and a simulated one do differently. */
export interface Page {
  /** Keeps the page's only thread busy. */
  block(durationMs: number): void;
  close(): void;
}

const HANDLER = 'control/trouble';
const DURATION_MS = 20_000;
const SLICE_MS = 50;
const IMPORTER_COUNT = 16;
const RECORD_MS = 25;
const BLOCK_MS_MAX = 400;
const FLOOD_PER_SLICE = 15;

export async function cause(ring: Tabring, trouble: Trouble, tab: PeerId): Promise<void> {
  await ring.request(tab, trouble, { handler: HANDLER });
}

/** Makes this tab obey `cause`. The loops are not told: they see only the effects. */
export function acceptTroubles(ring: Tabring, page: Page): void {
  const running = new Set<Trouble>();
  const troubles: Record<Trouble, (from: PeerId) => Promise<void>> = {
    overload: () => overload(ring, page),
    pause: () => repeat(ring, { everyMs: 5_000, forMs: 2 * DURATION_MS }, () => page.block(3_000)),
    flood: from => flood(ring, from),
    close: async () => page.close(),
  };
  ring.handle<Trouble>(HANDLER, (trouble, from) => {
    if (!Object.hasOwn(troubles, trouble) || running.has(trouble)) return null;
    running.add(trouble);
    // The reply leaves first.
    ring.after(SLICE_MS, () => void troubles[trouble](from).finally(() => running.delete(trouble)));
    return null;
  });
}

export function sleep(ring: Tabring, durationMs: number): Promise<void> {
  return new Promise(resolve => ring.environment.after(durationMs, resolve));
}

async function repeat(
  ring: Tabring,
  { everyMs = SLICE_MS, forMs = DURATION_MS },
  step: () => unknown,
): Promise<void> {
  const endMs = ring.environment.now() + forMs;
  while (ring.environment.now() < endMs && ring.status !== 'left') {
    await step();
    await sleep(ring, everyMs);
  }
}

/** An import whose records each cost processor time. */
async function overload(ring: Tabring, page: Page): Promise<void> {
  let recordCount = 0;
  const importers = Array.from({ length: IMPORTER_COUNT }, (_, at) =>
    repeat(ring, { everyMs: 1 }, async () => {
      await ring
        .put(`import/${ring.id}/${at}`, at, { priority: 'background' })
        .catch(ignoreRefusal);
      recordCount += 1;
    }),
  );
  await repeat(ring, {}, () => {
    page.block(Math.min(BLOCK_MS_MAX, recordCount * RECORD_MS));
    recordCount = 0;
  });
  await Promise.all(importers);
}

function flood(ring: Tabring, victim: PeerId): Promise<void> {
  return repeat(ring, {}, () => {
    for (let i = 0; i < FLOOD_PER_SLICE; i++) {
      ring.send(victim, 'flood', { timeoutMs: 500 }).catch(ignoreRefusal);
    }
  });
}

/** Calls of a tab that makes trouble are expected to be slowed and refused. */
function ignoreRefusal(error: unknown): void {
  if (!(error instanceof TabringError)) throw error;
}
