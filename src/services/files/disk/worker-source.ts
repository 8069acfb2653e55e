/**
 * The worker of a `BlobStore`. It is text, so that it needs no file of its own and no support from a bundler.
 *
 * Each tab has one. A sync access handle is exclusive and takes milliseconds to open, so a worker opens it under a Web
 * Lock and keeps it for a turn: a second, or 50 ms if the worker of another tab has announced that it is waiting.
 */
export const WORKER_SOURCE = `
const TURN_MS = 1000, CONTESTED_TURN_MS = 50, OPEN_ATTEMPTS = 100, PROBE_STEP = 2 ** 22;
// The second is WebKit's name for a file whose handle is open.
const BUSY = ['NoModificationAllowedError', 'InvalidStateError'];
const blobs = new Map();
let folder, channel;

const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));

function canGrow(handle, size) {
  try {
    handle.truncate(size);
    return true;
  } catch (error) {
    if (error.name !== 'QuotaExceededError') throw error;
    return false;
  }
}

const OPERATIONS = {
  read(handle, { at, length }) {
    const bytes = new Uint8Array(length);
    return bytes.subarray(0, handle.read(bytes, { at }));
  },
  write(handle, { at, bytes }) {
    if (handle.write(bytes, { at }) !== bytes.length) {
      throw new DOMException('a write was cut short', 'QuotaExceededError');
    }
  },
  resize: (handle, { size }) => handle.truncate(size),
  flush: handle => handle.flush(),
  probe(handle, { size }) {
    if (canGrow(handle, size)) {
      handle.truncate(0);
      return size;
    }
    let fitting = 0;
    for (let step = 2 ** Math.floor(Math.log2(size)); step >= PROBE_STEP; step /= 2) {
      if (fitting + step < size && canGrow(handle, fitting + step)) fitting += step;
    }
    return fitting;
  },
};

// A tab that has died releases its Web Lock a moment before its handle.
async function whenUnlocked(attempt) {
  for (let count = 1; ; count++) {
    try {
      return await attempt();
    } catch (error) {
      if (!BUSY.includes(error.name) || count === OPEN_ATTEMPTS) throw error;
      await sleep(50);
    }
  }
}

async function answer({ id }, work) {
  try {
    const result = await work();
    postMessage({ id, result }, result?.buffer ? [result.buffer] : []);
  } catch ({ name, message }) {
    postMessage({ id, error: { name, message } });
  }
}

function closeHandle(blob) {
  blob.handle?.close();
  blob.handle = null;
}

async function run(blob, request) {
  if (request.type === 'remove') {
    closeHandle(blob);
    return whenUnlocked(() => folder.removeEntry(blob.name));
  }
  if (!blob.handle) {
    const file = await folder.getFileHandle(blob.name, { create: request.type !== 'read' });
    blob.handle = await whenUnlocked(() => file.createSyncAccessHandle());
    blob.sinceMs = performance.now();
  }
  const result = OPERATIONS[request.type](blob.handle, request);
  // Chromium counts more than a file's size against the quota until the handle that has grown it is closed.
  if (request.type === 'resize') closeHandle(blob);
  return result;
}

async function takeTurn(blob) {
  const leftMs = () =>
    blob.sinceMs + (blob.isWanted ? CONTESTED_TURN_MS : TURN_MS) - performance.now();
  blob.sinceMs = performance.now();
  do {
    const request = blob.queue.shift();
    if (request) await answer(request, () => run(blob, request));
    else await new Promise(resolve => setTimeout((blob.wake = resolve), leftMs()));
  } while (leftMs() > 0 && (blob.handle || blob.queue.length > 0));
  closeHandle(blob);
  blob.isWanted = false;
}

async function drain(blob) {
  while (blob.queue.length > 0) {
    const turn = navigator.locks.request(folder.name + '/' + blob.name, () => takeTurn(blob));
    channel.postMessage(blob.name);
    await turn;
  }
  blobs.delete(blob.name);
}

// WebKitGTK has the method, but refuses every call. A later call reports any other error, such as a full disk.
async function hasAccessHandles(root, name) {
  if (!FileSystemFileHandle.prototype.createSyncAccessHandle) return false;
  try {
    const file = await root.getFileHandle(name, { create: true });
    (await file.createSyncAccessHandle()).close();
    await root.removeEntry(name);
    return true;
  } catch (error) {
    return error.name !== 'NotSupportedError';
  }
}

async function open(name) {
  const root = await navigator.storage.getDirectory().catch(error => {
    // This is how Safari refuses a private tab. From any other call, the name means that the disk has failed.
    throw error.name === 'UnknownError' ? new DOMException(error.message, 'SecurityError') : error;
  });
  if (!(await hasAccessHandles(root, name + '-trial'))) {
    throw new DOMException('this browser has no sync access handles', 'NotSupportedError');
  }
  folder = await root.getDirectoryHandle(name, { create: true });
  channel = new BroadcastChannel(name + '/waiting');
  channel.onmessage = ({ data }) => {
    const blob = blobs.get(data);
    if (blob) blob.isWanted = true;
    blob?.wake?.();
  };
}

async function list() {
  const names = [];
  for await (const name of folder.keys()) names.push(name);
  return names;
}

onmessage = ({ data: request }) => {
  const { type, name } = request;
  if (type === 'open') return answer(request, () => open(name));
  if (type === 'list') return answer(request, list);
  const known = blobs.get(name);
  const blob = known ?? { name, queue: [] };
  blobs.set(name, blob);
  blob.queue.push(request);
  if (known) blob.wake?.();
  else drain(blob).catch(reportError);
};
`;
