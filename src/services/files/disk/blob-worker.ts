/*
 * The worker of a `BlobStore`. It may import only types: `npm run worker` turns it into the text in worker-source.ts.
 *
 * Each tab has one. A sync access handle is exclusive and takes milliseconds to open, so a worker opens it under a Web
 * Lock and keeps it for a turn: a second, or 50 ms if the worker of another tab has announced that it is waiting.
 *
 * A tab that is suspended during its turn keeps the handle, and nothing can take that away. A waiting worker then reads
 * without a handle, and its other calls fail in the end.
 */

export type Request =
  | { readonly type: 'list' }
  | { readonly type: 'open'; readonly name: string }
  | { readonly type: 'flush' | 'remove'; readonly name: string }
  | { readonly type: 'resize' | 'probe'; readonly name: string; readonly size: number }
  | { readonly type: 'read'; readonly name: string; readonly at: number; readonly length: number }
  | {
      readonly type: 'write';
      readonly name: string;
      readonly at: number;
      readonly bytes: Uint8Array;
    };

export type Answer = {
  readonly id: number;
  readonly result?: unknown;
  readonly error?: { readonly name: string; readonly message: string };
};

type Numbered = Request & { readonly id: number };
type BlobRequest = Exclude<Numbered, { type: 'list' | 'open' }>;

/** The DOM's types lack what only workers have. */
interface SyncHandle {
  read(bytes: Uint8Array, options: { at: number }): number;
  write(bytes: Uint8Array, options: { at: number }): number;
  truncate(size: number): void;
  flush(): void;
  close(): void;
}
type WorkerFile = FileSystemFileHandle & { createSyncAccessHandle(): Promise<SyncHandle> };

type OpenBlob = {
  readonly name: string;
  readonly queue: BlobRequest[];
  handle: SyncHandle | null;
  sinceMs: number;
  /** Whether the worker of another tab waits for it. */
  isWanted: boolean;
  wake?: () => void;
};

const TURN_MS = 1_000;
const CONTESTED_TURN_MS = 50;
/** The wait for a turn is counted in steps and not timed, because this worker may be suspended too. */
const WAIT_STEP_MS = 250;
const READ_STEPS_MAX = 6;
const WRITE_STEPS_MAX = 80;
const OPEN_ATTEMPTS = 100;
const PROBE_STEP = 2 ** 22;
// The second is WebKit's name for a file whose handle is open.
const BUSY = new Set(['NoModificationAllowedError', 'InvalidStateError']);
const blobs = new Map<string, OpenBlob>();
let folder: FileSystemDirectoryHandle;
let channel: BroadcastChannel;

const sleep = (ms: number): Promise<void> => new Promise(resolve => setTimeout(resolve, ms));
const nameOf = (error: unknown): string => (error as Error).name;

function canGrow(handle: SyncHandle, size: number): boolean {
  try {
    handle.truncate(size);
    return true;
  } catch (error) {
    if (nameOf(error) !== 'QuotaExceededError') throw error;
    return false;
  }
}

// The blob grows only once: a private window of Chromium crashes the browser if a file grows on beyond 1 GiB.
function probe(handle: SyncHandle, size: number): number {
  if (canGrow(handle, size)) {
    handle.truncate(0);
    return size;
  }
  for (let part = 2 ** Math.floor(Math.log2(size)); part >= PROBE_STEP; part /= 2) {
    if (canGrow(handle, part)) return part;
  }
  return 0;
}

function operate(handle: SyncHandle, request: BlobRequest): Uint8Array | number | void {
  switch (request.type) {
    case 'read': {
      const bytes = new Uint8Array(request.length);
      return bytes.subarray(0, handle.read(bytes, { at: request.at }));
    }
    case 'write':
      if (handle.write(request.bytes, { at: request.at }) === request.bytes.length) return;
      throw new DOMException('a write was cut short', 'QuotaExceededError');
    case 'resize':
      return handle.truncate(request.size);
    case 'probe':
      return probe(handle, request.size);
    default:
      return handle.flush();
  }
}

// A tab that has died releases its Web Lock a moment before its handle.
async function whenUnlocked<T>(attempt: () => Promise<T>): Promise<T> {
  for (let count = 1; ; count++) {
    try {
      return await attempt();
    } catch (error) {
      if (!BUSY.has(nameOf(error)) || count === OPEN_ATTEMPTS) throw error;
      await sleep(50);
    }
  }
}

async function answer({ id }: Numbered, work: () => Promise<unknown>): Promise<void> {
  try {
    const result = await work();
    const transfer = result instanceof Uint8Array ? [result.buffer] : [];
    postMessage({ id, result } satisfies Answer, { transfer });
  } catch (error) {
    const { name, message } = error as Error;
    postMessage({ id, error: { name, message } } satisfies Answer);
  }
}

function closeHandle(blob: OpenBlob): void {
  blob.handle?.close();
  blob.handle = null;
}

async function run(blob: OpenBlob, request: BlobRequest): Promise<unknown> {
  if (request.type === 'remove') {
    closeHandle(blob);
    return whenUnlocked(() => folder.removeEntry(blob.name));
  }
  if (!blob.handle) {
    const file = await folder.getFileHandle(blob.name, { create: request.type !== 'read' });
    blob.handle = await whenUnlocked(() => (file as WorkerFile).createSyncAccessHandle());
    blob.sinceMs = performance.now();
  }
  const result = operate(blob.handle, request);
  // Chromium counts more than a file's size against the quota until the handle that has grown it is closed.
  if (request.type === 'resize') closeHandle(blob);
  return result;
}

async function takeTurn(blob: OpenBlob): Promise<void> {
  const leftMs = (): number =>
    blob.sinceMs + (blob.isWanted ? CONTESTED_TURN_MS : TURN_MS) - performance.now();
  blob.sinceMs = performance.now();
  do {
    const request = blob.queue.shift();
    if (request) {
      await answer(request, () => run(blob, request));
    } else {
      await new Promise<void>(resolve => {
        blob.wake = resolve;
        setTimeout(resolve, leftMs());
      });
    }
  } while (leftMs() > 0 && (blob.handle || blob.queue.length > 0));
  closeHandle(blob);
  blob.isWanted = false;
}

// A piece is read only after it has been flushed, so the file has it, whoever holds the handle.
async function runWithoutTurn(request: BlobRequest): Promise<Uint8Array> {
  if (request.type !== 'read') {
    throw new DOMException('a suspended tab of this browser is using the file', 'TimeoutError');
  }
  const file = await (await folder.getFileHandle(request.name)).getFile();
  return new Uint8Array(await file.slice(request.at, request.at + request.length).arrayBuffer());
}

/** Answers the requests that have waited too long, in their order, until the signal says that the wait is over. */
async function answerOverdue(blob: OpenBlob, signal: AbortSignal): Promise<void> {
  let endPause = (): void => {};
  signal.addEventListener('abort', () => endPause());

  for (let stepCount = 0; !signal.aborted;) {
    const [request] = blob.queue;
    if (request && stepCount >= (request.type === 'read' ? READ_STEPS_MAX : WRITE_STEPS_MAX)) {
      blob.queue.shift();
      await answer(request, () => runWithoutTurn(request));
      continue;
    }

    await new Promise<void>(resolve => {
      endPause = resolve;
      if (request) setTimeout(resolve, WAIT_STEP_MS);
      else blob.wake = resolve;
    });
    if (request) stepCount++;
  }
}

async function drain(blob: OpenBlob): Promise<void> {
  while (blob.queue.length > 0) {
    const waiting = new AbortController();
    const overdue = answerOverdue(blob, waiting.signal);
    const turn = navigator.locks.request(folder.name + '/' + blob.name, async () => {
      waiting.abort();
      await overdue;
      if (blob.queue.length > 0) await takeTurn(blob);
    });
    channel.postMessage(blob.name);
    await turn.finally(() => waiting.abort());
  }
  blobs.delete(blob.name);
}

// WebKitGTK has the method, but refuses every call. A later call reports any other error, such as a full disk.
async function hasAccessHandles(root: FileSystemDirectoryHandle, name: string): Promise<boolean> {
  if (!('createSyncAccessHandle' in FileSystemFileHandle.prototype)) return false;
  try {
    const file = await root.getFileHandle(name, { create: true });
    (await (file as WorkerFile).createSyncAccessHandle()).close();
    await root.removeEntry(name);
    return true;
  } catch (error) {
    return nameOf(error) !== 'NotSupportedError';
  }
}

async function open(name: string): Promise<void> {
  const root = await navigator.storage.getDirectory().catch((error: Error) => {
    // This is how Safari refuses a private tab. From any other call, the name means that the disk has failed.
    throw error.name === 'UnknownError' ? new DOMException(error.message, 'SecurityError') : error;
  });
  if (!(await hasAccessHandles(root, name + '-trial'))) {
    throw new DOMException('this browser has no sync access handles', 'NotSupportedError');
  }
  folder = await root.getDirectoryHandle(name, { create: true });
  channel = new BroadcastChannel(name + '/waiting');
  channel.onmessage = ({ data }: MessageEvent<string>) => {
    const blob = blobs.get(data);
    if (blob) blob.isWanted = true;
    blob?.wake?.();
  };
}

async function list(): Promise<string[]> {
  const names: string[] = [];
  for await (const name of folder.keys()) names.push(name);
  return names;
}

onmessage = ({ data: request }: MessageEvent<Numbered>) => {
  if (request.type === 'list') return void answer(request, list);
  const { name } = request;
  if (request.type === 'open') return void answer(request, () => open(name));
  const known = blobs.get(name);
  const blob = known ?? { name, queue: [], handle: null, sinceMs: 0, isWanted: false };
  blobs.set(name, blob);
  blob.queue.push(request);
  if (known) blob.wake?.();
  else drain(blob).catch(reportError);
};
