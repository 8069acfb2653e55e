import { chunksOf } from '../../../../kit/chunks.ts';
import { Semaphore } from '../../../../kit/semaphore.ts';
import { readWhere, ringQuery } from '../../../collections/remote/gateway-side.ts';
import { attachmentsOf } from '../../../collections/remote/ledger-side.ts';
import { FilesError, filesOf } from '../../../files/attachments/service-side.ts';
import { AccessError } from '../../errors.ts';
import { WINDOW_BYTES, type CallOf, type FileCall } from '../../protocol/frames.ts';
import type { User } from '../../protocol/levels.ts';
import { denied, isStoreFull, noRoom } from '../failures.ts';
import type { Caller, Services } from '../services.ts';
import { mayRead } from './attacher.ts';
import { Uploads } from './uploads.ts';

/** Each is in memory until it has been sent. */
const WINDOWS_AT_ONCE = 4;
/** Another answer waits for at most one part. */
const PART_BYTES = 2 ** 16;
const READ_MS = 60_000;

/** The calls of one link that carry files. */
export class FileCalls {
  readonly #services: Services;
  readonly #caller: Caller;
  readonly #uploads: Uploads;
  readonly #windows = new Semaphore(WINDOWS_AT_ONCE);
  readonly #advances = new Semaphore(WINDOWS_AT_ONCE);

  constructor(services: Services, caller: Caller) {
    this.#services = services;
    this.#caller = caller;
    this.#uploads = new Uploads(services, caller);
  }

  /** Resolves when the call is answered. */
  async run(id: number, call: FileCall): Promise<void> {
    const caller = this.#caller;
    try {
      if (call.type === 'uploadPiece') {
        await this.#uploads.take(call);
        return await caller.answer(id, { items: [], value: null });
      }
      // The files may take longer than the deadline of a call, which this frame pauses.
      caller.send({ type: 'items', id, items: [] });
      if (call.type !== 'download') {
        const uploads = this.#uploads;
        const work = () => (call.type === 'upload' ? uploads.advance(call) : uploads.abandon(call));
        const value = await this.#advances.run(work, caller.signal);
        return await caller.answer(id, { items: [], value });
      }
      const send = async (): Promise<void> =>
        caller.answer(id, { items: await this.#read(call), value: null, isFile: true });
      await this.#windows.run(send, caller.signal);
    } catch (error) {
      if (isStoreFull(error)) throw noRoom();
      throw error instanceof FilesError ? publicError(error, call) : error;
    }
  }

  /** Reads the row and the bytes, and then confirms that the user may read that row. */
  async #read({
    collection,
    row: key,
    field,
    file,
    from,
    to,
  }: CallOf<'download'>): Promise<Uint8Array[]> {
    const { ring, rules } = this.#services;
    const caller = this.#caller;
    const { signal } = caller;
    const served = rules.collection(collection);
    const { context } = served;
    if (to < from || to - from > WINDOW_BYTES) {
      throw new AccessError('invalid-argument', `a window has at most ${WINDOW_BYTES} bytes`);
    }
    const mayAsk = (user: User): boolean => rules.scope(served, user) !== null;
    if (!mayAsk(caller.user) && !mayAsk(await caller.confirm())) throw denied();
    if (!context.files.includes(field)) {
      throw new AccessError(
        'outdated',
        'the gateway has no attachments in this field: reload the page',
      );
    }
    const query = ringQuery(context, readWhere({ [context.key]: key }, false));
    const [row] = (await caller.inTurn(() => query.page({ size: 1, outside: true, signal }))).rows;
    const isShown = (user: User): boolean =>
      !!row && attachmentsOf(row, [field])[0]?.id === file && mayRead(rules, served, user, row);
    const check = (user: User): void => {
      if (!mayAsk(user)) throw denied();
      if (isShown(user)) return;
      throw new AccessError('not-found', 'the row does not exist, or does not have this file');
    };
    if (!isShown(caller.user)) check(await caller.confirm());
    const read = async (): Promise<Uint8Array[]> => {
      const stream = (await filesOf(ring)).read(file, { from, to, signal, timeoutMs: READ_MS });
      const parts: Uint8Array[] = [];
      for await (const part of chunksOf(stream, PART_BYTES)) parts.push(part);
      return parts;
    };
    const reading = read();
    await Promise.allSettled([reading]); // An error, too, tells something about the file.
    check(await caller.confirm());
    return reading;
  }
}

/** The texts of the files name disks, and a client knows only its own classes of errors. */
function publicError({ code }: FilesError, { type }: FileCall): AccessError {
  if (code === 'no-space') {
    return new AccessError(code, "the gateway's disk has no room for the file");
  }
  if (code === 'invalid-argument') return new AccessError(code, 'the range is outside the file');
  if (type === 'download' && ['not-found', 'gone', 'lost', 'damaged'].includes(code)) {
    return new AccessError('not-found', `no peer has an intact copy of the file (${code})`);
  }
  return new AccessError('unreachable', `the gateway cannot reach the file now (${code})`);
}
