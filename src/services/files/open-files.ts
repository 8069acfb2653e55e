import type { Tabring } from '../../index.ts';
import { onAbort, withTimeout, type WaitOptions } from '../../kit/waiting.ts';
import { checkBytes, checkCopies } from './arguments.ts';
import type { Disk } from './disk/disk.ts';
import { checks, FilesError } from './errors.ts';
import { checkTiming, type KeepingTiming } from './keeping/timing.ts';
import { SharedFiles, type Settings } from './shared-files.ts';
import { TabFiles } from './tab-files.ts';
import type { Files, SharingOptions } from './types.ts';

/** Options of `openFiles`. `signal` and `timeoutMs` apply only to the opening. */
export interface FilesOptions extends SharingOptions, WaitOptions {
  /** Files that were only read are evicted above this many bytes. Default 2e9. */
  readonly cacheBytes?: number;
  /** Whether the page asks before it closes while it has the only copy of a file. Default true. */
  readonly confirmClose?: boolean;
  /** A disk to use instead of the browser's, for example in a simulation. The last `close` closes it. */
  readonly disk?: Disk;
  /** Changes the delays of repair and garbage collection. */
  readonly timing?: Partial<KeepingTiming>;
}

const latest = new WeakMap<Tabring, SharedFiles>();

/** Opens the files of the ring's network. All opens of a ring share one state, which closes with the last handle. */
export async function openFiles(ring: Tabring, options: FilesOptions = {}): Promise<Files> {
  const { space = 1e9, copies = 3, cacheBytes = 2e9, uploadKbps, disk } = checks.wait(options);
  const { authorize, prove, onError, confirmClose = true } = options;
  checks.optional('boolean', { confirmClose });
  checks.optional('function', { authorize, prove, onError });
  const settings = {
    space: checkBytes('space', space),
    copies: checkCopies(copies),
    cacheBytes: checkBytes('cacheBytes', cacheBytes),
    confirmClose,
    timing: checkTiming(options.timing),
    disk,
  };
  return withTimeout(checks.ring(ring).environment, options, FilesError, async signal => {
    const former = latest.get(ring);
    const running = former?.signal.aborted ? undefined : former;
    if (running) checkSame(running.settings, settings, options);
    if (uploadKbps !== undefined) ring.configure({ uploadKbps });
    const shared = running ?? new SharedFiles(ring, settings, former?.close());
    latest.set(ring, shared);
    const release = shared.acquire(options);
    onAbort(signal, release);
    const parts = await shared.parts;
    signal.throwIfAborted();
    return new TabFiles(parts, copies, release);
  });
}

/** A later open may omit these settings, but it cannot change them. */
function checkSame(used: Settings, wanted: Settings, options: FilesOptions): void {
  for (const name of ['space', 'cacheBytes', 'confirmClose', 'timing', 'disk'] as const) {
    const shown = (of: Settings): unknown =>
      name === 'timing' ? JSON.stringify(of[name]) : of[name];
    if (options[name] === undefined || shown(wanted) === shown(used)) continue;
    const text = `the files of this ring are open with another ${name}: omit it, or close them first`;
    throw new FilesError('invalid-argument', text);
  }
}
