import type { Tabring } from '../../index.ts';
import { onAbort, withTimeout, type WaitOptions } from '../../kit/waiting.ts';
import { checkBytes, checkCopies } from './arguments.ts';
import type { Disk } from './disk/disk.ts';
import { checks, FilesError } from './errors.ts';
import { checkTiming, type KeepingTiming } from './keeping/timing.ts';
import { SharedFiles, type Settings } from './shared-files.ts';
import { TabFiles, type FilesParts } from './tab-files.ts';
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

/** A handle that the library holds for attachments, until the ring is left. */
interface Borrowed {
  readonly parts: FilesParts;
  readonly files: Files;
}

const SHARED_NAMES = ['space', 'cacheBytes', 'confirmClose', 'timing', 'disk'] as const;

const latest = new WeakMap<Tabring, SharedFiles>();
const borrowed = new WeakMap<SharedFiles, Promise<Borrowed>>();
/** The states that only attachments have opened. The application's first open may still choose the settings. */
const provisional = new WeakSet<SharedFiles>();

/** Opens the files of the ring's network. All opens of a ring share one state, which closes with the last handle. */
export async function openFiles(ring: Tabring, options: FilesOptions = {}): Promise<Files> {
  const settings = settingsOf(options);
  return withTimeout(checks.ring(ring).environment, options, FilesError, async signal => {
    const running = runningOf(ring);
    const differs = (name: keyof Settings & keyof FilesOptions): boolean =>
      running !== undefined &&
      options[name] !== undefined &&
      shown(settings, name) !== shown(running.settings, name);
    const isReplaced =
      running && provisional.delete(running) && (SHARED_NAMES.some(differs) || differs('copies'));
    const other = isReplaced ? undefined : SHARED_NAMES.find(differs);
    if (other) {
      const text = `the files of this ring are open with another ${other}: omit it, or close them first`;
      throw new FilesError('invalid-argument', text);
    }
    if (options.uploadKbps !== undefined) ring.configure({ uploadKbps: options.uploadKbps });
    const shared = running && !isReplaced ? running : begin(ring, settings);
    const release = shared.acquire(options);
    onAbort(signal, release);
    const parts = await shared.parts;
    signal.throwIfAborted();
    return new TabFiles(parts, settings.copies, release);
  });
}

/** The open files of a ring, for attachments. Call it for each use, because `openFiles` may replace them. */
export async function borrowFiles(ring: Tabring): Promise<Borrowed> {
  const running = runningOf(ring);
  const shared = running ?? begin(ring, settingsOf({}));
  if (!running) provisional.add(shared);
  const borrow = async (): Promise<Borrowed> => {
    const release = shared.acquire({});
    const parts = await shared.parts;
    return { parts, files: new TabFiles(parts, shared.settings.copies, release) };
  };
  const handle = borrowed.get(shared) ?? borrow();
  borrowed.set(shared, handle);
  return handle.catch((error: unknown) => {
    if (latest.get(ring) === shared) throw error;
    return borrowFiles(ring);
  });
}

/**
 * A handle for a backup. It keeps no other state open, and any open replaces its own, so it decides none of the
 * application's options. In both cases its calls reject with `closed`, and the backup asks for another handle.
 */
export async function openReader(ring: Tabring): Promise<Files> {
  const known = latest.get(ring);
  const shared =
    known && !known.signal.aborted
      ? known
      : begin(ring, { ...settingsOf({ space: 0, confirmClose: false }), isReader: true });
  // The disk may have files that the application guards, and its `authorize` is not known here.
  const release = shared.settings.isReader ? shared.acquire({ authorize: () => false }) : () => {};
  return new TabFiles(await shared.parts, shared.settings.copies, release);
}

function runningOf(ring: Tabring): SharedFiles | undefined {
  const shared = latest.get(ring);
  return shared?.signal.aborted || shared?.settings.isReader ? undefined : shared;
}

function begin(ring: Tabring, settings: Settings): SharedFiles {
  const shared = new SharedFiles(ring, settings, latest.get(ring)?.close());
  latest.set(ring, shared);
  return shared;
}

function settingsOf(options: FilesOptions): Settings {
  const { space = 1e9, copies = 3, cacheBytes = 2e9, disk } = checks.wait(options);
  const { authorize, prove, onError, confirmClose = true } = options;
  checks.optional('boolean', { confirmClose });
  checks.optional('function', { authorize, prove, onError });
  return {
    space: checkBytes('space', space),
    copies: checkCopies(copies),
    cacheBytes: checkBytes('cacheBytes', cacheBytes),
    confirmClose,
    timing: checkTiming(options.timing),
    disk,
  };
}

function shown(settings: Settings, name: keyof Settings): unknown {
  return name === 'timing' ? JSON.stringify(settings[name]) : settings[name];
}
