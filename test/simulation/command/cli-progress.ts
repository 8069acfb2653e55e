/** Reports the progress of a run: a text, and a share from 0 to 1. */
export type Progress = (text: string, share: number) => void;

/** The stream on which a progress bar is drawn. */
export type Screen = { readonly isTTY?: boolean; write(text: string): unknown };

const BAR_LENGTH = 30;
const LINE_LENGTH = 72;
const REDRAW_MS = 100;

/** Draws a progress bar on one line of a terminal, and removes it at the end; does nothing on other streams. */
export function progressOn(screen: Screen, now: () => number = Date.now): Progress {
  if (!screen.isTTY) return () => undefined;
  let drawnMs = -Infinity;
  return (text, share) => {
    if (share < 1 && now() - drawnMs < REDRAW_MS) return;
    drawnMs = now();
    const bar = '#'.repeat(Math.round(share * BAR_LENGTH)).padEnd(BAR_LENGTH);
    screen.write(`\r[${bar}] ${text}`.slice(0, LINE_LENGTH).padEnd(LINE_LENGTH));
    if (share === 1) screen.write(`\r${' '.repeat(LINE_LENGTH)}\r`);
  };
}

/** The progress of one part of many: part `index` of `count`. */
export function partOf(progress: Progress, index: number, count: number, name: string): Progress {
  return (text, share) => progress(`${name}: ${text}`, Math.min(0.999, (index + share) / count));
}

/** Makes one run for each seed. `run` returns whether it has failed. Returns the seeds that have. */
export function forSeeds(
  [first, last]: readonly [number, number],
  progress: Progress,
  run: (seed: number, onProgress: Progress) => boolean,
): number[] {
  const failed: number[] = [];
  for (let seed = first; seed <= last; seed++) {
    const name = `seed ${seed}, ${failed.length} failed`;
    progress(name, (seed - first) / (last - first + 1));
    if (run(seed, partOf(progress, seed - first, last - first + 1, name))) failed.push(seed);
  }
  progress('', 1);
  return failed;
}
