// Generated from blob-worker.ts by `npm run worker`.

/** As text, the worker needs no file of its own and no support from a bundler. */
export const WORKER_SOURCE = `
const TURN_MS = 1e3;
const CONTESTED_TURN_MS = 50;
const WAIT_STEP_MS = 250;
const READ_STEPS_MAX = 6;
const WRITE_STEPS_MAX = 80;
const OPEN_ATTEMPTS = 100;
const PROBE_STEP = 2 ** 22;
const BUSY = new Set(["NoModificationAllowedError", "InvalidStateError"]);
const blobs = new Map();
let folder;
let channel;
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const nameOf = (error) => error.name;
function canGrow(handle, size) {
	try {
		handle.truncate(size);
		return true;
	} catch (error) {
		if (nameOf(error) !== "QuotaExceededError") throw error;
		return false;
	}
}
function probe(handle, size) {
	if (canGrow(handle, size)) {
		handle.truncate(0);
		return size;
	}
	for (let part = 2 ** Math.floor(Math.log2(size)); part >= PROBE_STEP; part /= 2) {
		if (canGrow(handle, part)) return part;
	}
	return 0;
}
function operate(handle, request) {
	switch (request.type) {
		case "read": {
			const bytes = new Uint8Array(request.length);
			return bytes.subarray(0, handle.read(bytes, { at: request.at }));
		}
		case "write":
			if (handle.write(request.bytes, { at: request.at }) === request.bytes.length) return;
			throw new DOMException("a write was cut short", "QuotaExceededError");
		case "resize": return handle.truncate(request.size);
		case "probe": return probe(handle, request.size);
		default: return handle.flush();
	}
}
async function whenUnlocked(attempt) {
	for (let count = 1;; count++) {
		try {
			return await attempt();
		} catch (error) {
			if (!BUSY.has(nameOf(error)) || count === OPEN_ATTEMPTS) throw error;
			await sleep(50);
		}
	}
}
async function answer({ id }, work) {
	try {
		const result = await work();
		const transfer = result instanceof Uint8Array ? [result.buffer] : [];
		postMessage({
			id,
			result
		}, { transfer });
	} catch (error) {
		const { name, message } = error;
		postMessage({
			id,
			error: {
				name,
				message
			}
		});
	}
}
function closeHandle(blob) {
	blob.handle?.close();
	blob.handle = null;
}
async function run(blob, request) {
	if (request.type === "remove") {
		closeHandle(blob);
		return whenUnlocked(() => folder.removeEntry(blob.name));
	}
	if (!blob.handle) {
		const file = await folder.getFileHandle(blob.name, { create: request.type !== "read" });
		blob.handle = await whenUnlocked(() => file.createSyncAccessHandle());
		blob.sinceMs = performance.now();
	}
	const result = operate(blob.handle, request);
	if (request.type === "resize") closeHandle(blob);
	return result;
}
async function takeTurn(blob) {
	const leftMs = () => blob.sinceMs + (blob.isWanted ? CONTESTED_TURN_MS : TURN_MS) - performance.now();
	blob.sinceMs = performance.now();
	do {
		const request = blob.queue.shift();
		if (request) {
			await answer(request, () => run(blob, request));
		} else {
			await new Promise((resolve) => {
				blob.wake = resolve;
				setTimeout(resolve, leftMs());
			});
		}
	} while (leftMs() > 0 && (blob.handle || blob.queue.length > 0));
	closeHandle(blob);
	blob.isWanted = false;
}
async function runWithoutTurn(request) {
	if (request.type !== "read") {
		throw new DOMException("a suspended tab of this browser is using the file", "TimeoutError");
	}
	const file = await (await folder.getFileHandle(request.name)).getFile();
	return new Uint8Array(await file.slice(request.at, request.at + request.length).arrayBuffer());
}
async function answerOverdue(blob, signal) {
	let endPause = () => {};
	signal.addEventListener("abort", () => endPause());
	for (let stepCount = 0; !signal.aborted;) {
		const [request] = blob.queue;
		if (request && stepCount >= (request.type === "read" ? READ_STEPS_MAX : WRITE_STEPS_MAX)) {
			blob.queue.shift();
			await answer(request, () => runWithoutTurn(request));
			continue;
		}
		await new Promise((resolve) => {
			endPause = resolve;
			if (request) setTimeout(resolve, WAIT_STEP_MS);
			else blob.wake = resolve;
		});
		if (request) stepCount++;
	}
}
async function drain(blob) {
	while (blob.queue.length > 0) {
		const waiting = new AbortController();
		const overdue = answerOverdue(blob, waiting.signal);
		const turn = navigator.locks.request(folder.name + "/" + blob.name, async () => {
			waiting.abort();
			await overdue;
			if (blob.queue.length > 0) await takeTurn(blob);
		});
		channel.postMessage(blob.name);
		await turn.finally(() => waiting.abort());
	}
	blobs.delete(blob.name);
}
async function hasAccessHandles(root, name) {
	if (!("createSyncAccessHandle" in FileSystemFileHandle.prototype)) return false;
	try {
		const file = await root.getFileHandle(name, { create: true });
		(await file.createSyncAccessHandle()).close();
		await root.removeEntry(name);
		return true;
	} catch (error) {
		return nameOf(error) !== "NotSupportedError";
	}
}
async function open(name) {
	const root = await navigator.storage.getDirectory().catch((error) => {
		throw error.name === "UnknownError" ? new DOMException(error.message, "SecurityError") : error;
	});
	if (!await hasAccessHandles(root, name + "-trial")) {
		throw new DOMException("this browser has no sync access handles", "NotSupportedError");
	}
	folder = await root.getDirectoryHandle(name, { create: true });
	channel = new BroadcastChannel(name + "/waiting");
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
	if (request.type === "list") return void answer(request, list);
	const { name } = request;
	if (request.type === "open") return void answer(request, () => open(name));
	const known = blobs.get(name);
	const blob = known ?? {
		name,
		queue: [],
		handle: null,
		sinceMs: 0,
		isWanted: false
	};
	blobs.set(name, blob);
	blob.queue.push(request);
	if (known) blob.wake?.();
	else drain(blob).catch(reportError);
};
`;
