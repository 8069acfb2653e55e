import type { Transaction } from '../../../../index.ts';
import { asOwnUse } from '../../../../kit/own-use.ts';
import { sharedTime } from '../../../../kit/time/index.ts';
import { onAbort } from '../../../../kit/waiting.ts';
import {
  attachmentsOf,
  holdingKey,
  holdingsOf,
  latestOpened,
  openedNames,
  type Holding,
} from '../../../collections/remote/ledger-side.ts';
import { deletePin, endOfPin, uploadPinName } from '../../../files/attachments/pin-side.ts';
import {
  filesOf,
  idOf,
  IncomingFile,
  isPresent,
  parseManifest,
  spread,
} from '../../../files/attachments/service-side.ts';
import { AccessError } from '../../errors.ts';
import type { CallOf } from '../../protocol/frames.ts';
import { isPerson } from '../../protocol/levels.ts';
import { denied } from '../failures.ts';
import type { Caller, Services } from '../services.ts';
import { Quota } from './quota.ts';

const HOUR_MS = 3_600_000;
const RESERVATION_MS = 24 * HOUR_MS;
/** A gateway that restarts asks again for at most so many pieces. */
const CHECKPOINT_COUNT = 32;
const OPEN_COUNT_MAX = 8;
/** In one transaction. */
const ABANDONED_COUNT_MAX = 32;
/** The frames around the bytes of a piece, as the watch for floods counts them. */
const ENVELOPE_BYTES = 4_096;

/** How many of a file's first pieces a person has sent to this gateway, over any link. */
type Progress = { sentCount: number; untilMs: number };

interface Upload {
  readonly file: IncomingFile;
  readonly progress: Progress;
  /** The pieces before this one are sent and stored. */
  next: number;
  readonly ahead: Set<number>;
}

const progresses = new WeakMap<Services, Map<string, Progress>>();

/** The uploads of one link. A person sends every piece, also if the disk has it: only that proves that they have the file. */
export class Uploads {
  readonly #services: Services;
  readonly #caller: Caller;
  readonly #open = new Map<string, Upload>();

  constructor(services: Services, caller: Caller) {
    this.#services = services;
    this.#caller = caller;
    onAbort(caller.signal, () => this.#open.forEach((_, id) => this.#close(id)));
  }

  /** Resolves to the next piece that the client has to send, or to null when the person may attach the file. */
  async advance(call: CallOf<'upload'>): Promise<number | null> {
    const { ring } = this.#services;
    const manifest = parseManifest(new Uint8Array(call.manifest));
    if (!manifest) throw new AccessError('invalid-argument', 'the manifest of a file is malformed');
    const hasFiles = [...openedNames(ring).names].some(name => latestOpened(ring, name)?.files[0]);
    if (!hasFiles) {
      throw new AccessError('denied', 'no collection of the gateway has the option files');
    }
    if (!isPerson(this.#caller.user) && !isPerson(await this.#caller.confirm())) throw denied();
    const id = await idOf(manifest, ring.environment);
    await sharedTime(ring).ready();
    const reserve = (takesProof: boolean) =>
      this.#change(async (quota, tx, person) => {
        // A proof that is about to end might not last until the row is written.
        const endMs = takesProof ? await endOfPin(tx, id, uploadPinName(person)) : null;
        if (endMs !== null && endMs > sharedTime(ring).now() + HOUR_MS) return null;
        const replacedBytes = () => paidBytes(this.#services, tx, quota.payer, call.rows ?? []);
        const terms = { device: this.#caller.device, forMs: RESERVATION_MS, replacedBytes };
        return { person, ...(await quota.reserve({ id, size: manifest.size }, terms)) };
      });
    // The gateway that took the file may have gone with its only copy.
    const reserved =
      (await reserve(true)) ?? ((await isPresent(ring, id)) ? null : await reserve(false));
    if (reserved) {
      const key = `${reserved.person}/${id}`;
      const file = await IncomingFile.open(ring, id, manifest).catch(async (error: unknown) => {
        await this.#change(async quota => quota.release(id));
        throw error;
      });
      const progress = this.#progressOf(key, reserved);
      const next = Math.min(progress.sentCount, file.storedCount);
      this.#add(id, { file, progress, next, ahead: new Set() });
      if (next < manifest.pieceCount) return next;
      await file.keep(uploadPinName(reserved.person), this.#caller.signal);
      progresses.get(this.#services)?.delete(key);
      this.#close(id);
    }
    await spread(ring, id);
    return null;
  }

  /** The proof and the stored file go with the room, so that the quota still bounds what a person stores. */
  async abandon({ keeps }: CallOf<'abandonUploads'>): Promise<number> {
    const { device, user, signal } = this.#caller;
    if (!isPerson(user)) throw denied();
    const kept = new Set(keeps);
    const ids = await this.#change(async (quota, tx, person) => {
      const others = (await quota.reservedBy(device)).filter(id => !kept.has(id));
      for (const id of others.slice(0, ABANDONED_COUNT_MAX)) {
        quota.release(id);
        deletePin(tx, id, uploadPinName(person));
      }
      return others.slice(0, ABANDONED_COUNT_MAX);
    });
    for (const id of ids) this.#close(id);
    if (ids.length > 0) await (await filesOf(this.#services.ring)).free(ids, asOwnUse({ signal }));
    return ids.length;
  }

  async take({ file: id, index, bytes }: CallOf<'uploadPiece'>): Promise<void> {
    const upload = this.#open.get(id);
    if (!isPerson(this.#caller.user)) throw denied();
    if (!upload) throw new AccessError('unreachable', 'this link has no upload of that file');
    if (index < upload.next || upload.ahead.has(index)) return;
    if (!(await upload.file.write(index, new Uint8Array(bytes)))) {
      throw new AccessError('invalid-argument', 'a piece does not match the manifest of its file');
    }
    this.#caller.excuse(bytes.length + ENVELOPE_BYTES);
    const { progress, ahead, next: former } = upload;
    for (ahead.add(index); ahead.delete(upload.next);) upload.next += 1;
    const sentCount = Math.max(progress.sentCount, upload.next);
    progress.sentCount = sentCount;
    if (Math.floor(upload.next / CHECKPOINT_COUNT) === Math.floor(former / CHECKPOINT_COUNT)) {
      return;
    }
    await this.#change(async quota => {
      const known = await quota.reservation(id);
      if (known && known.sentCount < sentCount) quota.put(id, { ...known, sentCount });
    });
  }

  #change<T>(work: (quota: Quota, tx: Transaction, person: string) => Promise<T>): Promise<T> {
    const services = this.#services;
    const caller = this.#caller;
    const { device, reading, signal } = caller;
    const run = async (tx: Transaction): Promise<T> => {
      const user = await services.authority.userIn(tx, reading, device, caller.user.id);
      return work(await Quota.of(services, caller, tx, user), tx, user.id ?? '');
    };
    return services.authority.change(run, { signal });
  }

  #progressOf(key: string, { sentCount, untilMs }: Progress): Progress {
    const all = progresses.get(this.#services) ?? new Map<string, Progress>();
    const nowMs = sharedTime(this.#services.ring).now();
    for (const [other, one] of all) if (one.untilMs <= nowMs) all.delete(other);
    const known = all.get(key) ?? { sentCount, untilMs };
    progresses.set(this.#services, all.set(key, known));
    return Object.assign(known, { sentCount: Math.max(sentCount, known.sentCount), untilMs });
  }

  #add(id: string, upload: Upload): void {
    this.#close(id);
    this.#open.set(id, upload);
    const [oldest = id] = this.#open.keys();
    if (this.#open.size > OPEN_COUNT_MAX || this.#caller.signal.aborted) this.#close(oldest);
  }

  #close(id: string): void {
    this.#open.get(id)?.file.release();
    this.#open.delete(id);
  }
}

/** The bytes of the attachments of these rows that count for this payer. */
async function paidBytes(
  { ring }: Services,
  tx: Transaction,
  payer: string,
  rows: NonNullable<CallOf<'upload'>['rows']>,
): Promise<number> {
  const sizes = new Map<string, number>();
  for (const { collection, id: row } of rows) {
    const context = openedNames(ring).names.has(collection) ? latestOpened(ring, collection) : null;
    const stored = context?.files[0] ? await context.use(all => all.in(tx).get(row)) : undefined;
    for (const { id } of attachmentsOf(stored, context?.files ?? [])) {
      const key = holdingKey(id, { collection, row });
      const holding = await tx.partition<Holding>(holdingsOf(id)).get(key);
      if (holding?.payer === payer) sizes.set(key, holding.size);
    }
  }
  return [...sizes.values()].reduce((sum, size) => sum + size, 0);
}
