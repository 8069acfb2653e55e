import * as v from 'valibot';
import { collection, importFile } from '../../src/services/collections/index.ts';
import { Tabring } from '../../src/index.ts';

declare global {
  interface Window {
    importing: ((lineCount: number) => void) | undefined;
    importReport: string | undefined;
  }
}

const TICK_MS = 4;

const ring = await Tabring.join({ network: 'bench of an import' });
const row = v.object({
  id: v.number(),
  name: v.string(),
  amount: v.number(),
  due: v.pipe(v.string(), v.isoDate()),
});
const invoices = collection(ring, 'invoices', { row });

/** The longest gap between the ticks of a timer is an upper bound of the longest task. */
async function measure(lineCount: number): Promise<string> {
  const lines = Array.from(
    { length: lineCount },
    (_, id) => `${id};Zoë ${id};${id % 500},25;24.12.2026`,
  );
  const file = new Blob([`Id;Name;Amount;Due\n${lines.join('\n')}`]);
  await invoices.ready();
  const [checking, writing] = [
    { ms: 0, gapMs: 0 },
    { ms: 0, gapMs: 0 },
  ];
  let [phase, lastMs] = [checking, performance.now()];
  const tick = (): void => {
    const gapMs = performance.now() - lastMs;
    lastMs += gapMs;
    phase.ms += gapMs;
    phase.gapMs = Math.max(phase.gapMs, gapMs);
  };
  const timer = setInterval(tick, TICK_MS);
  await importFile(invoices, file, {
    timeoutMs: 120_000,
    onCheckProgress: ratio => (phase = ratio < 1 ? checking : writing),
  });
  tick();
  clearInterval(timer);
  return Object.entries({ checking, writing })
    .map(
      ([name, { ms, gapMs }]) =>
        `${name}: ${(ms / 1_000).toFixed(1)} s, longest block ${Math.round(gapMs)} ms`,
    )
    .join('\n');
}

window.importing = lineCount => {
  void measure(lineCount)
    .catch(String)
    .then(report => (window.importReport = report));
};
