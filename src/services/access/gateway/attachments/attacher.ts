import type { Transaction } from '../../../../index.ts';
import { codeOf } from '../../../../kit/errors.ts';
import type { StoredRow } from '../../../collections/remote/client-side.ts';
import {
  attachmentsOf,
  holdingsOf,
  type Attacher,
  type Attachment,
  type Charge,
  type Holding,
} from '../../../collections/remote/ledger-side.ts';
import { endOfPin, uploadPinName } from '../../../files/attachments/pin-side.ts';
import { AccessError } from '../../errors.ts';
import type { User } from '../../protocol/levels.ts';
import { noRoom } from '../failures.ts';
import { isInScope, type Rules, type ServedCollection } from '../rules.ts';
import type { Caller, Services } from '../services.ts';
import { Quota } from './quota.ts';

/** Of the rows that have a file, so many are tried. Those that the person pays for come first. */
const ROW_COUNT_MAX = 32;

/** Whether the user may read this row. */
export function mayRead(
  rules: Rules,
  served: ServedCollection,
  user: User,
  row: StoredRow,
): boolean {
  const scope = rules.scope(served, user);
  return scope !== null && isInScope(row, scope);
}

/**
 * Decides which files one transaction of a client may attach. A hash is no permission: the person must have uploaded
 * the whole file, or be allowed to read a row that has it. That holds inside actions too, whose arguments the client chooses.
 */
export class ClientAttacher implements Attacher {
  readonly #services: Services;
  readonly #caller: Caller;
  readonly #tx: Transaction;
  readonly #user: User;
  readonly #isFull: boolean;
  /** The files that this transaction has taken out of readable rows. */
  readonly #detached = new Set<string>();
  #quota: Promise<Quota> | undefined;

  constructor(
    services: Services,
    caller: Caller,
    { tx, user, isFull }: { tx: Transaction; user: User; isFull: boolean },
  ) {
    this.#isFull = isFull;
    this.#services = services;
    this.#caller = caller;
    this.#tx = tx;
    this.#user = user;
  }

  async admit({ id, size }: Attachment): Promise<Charge> {
    const quota = await (this.#quota ??= Quota.of(
      this.#services,
      this.#caller,
      this.#tx,
      this.#user,
    ));
    const [uploadEnd, reservation] = await Promise.all([
      endOfPin(this.#tx, id, uploadPinName(this.#user.id ?? '')),
      quota.reservation(id),
    ]);
    if (uploadEnd === null && !this.#detached.has(id) && !(await this.#isReadable(id, quota))) {
      const text =
        'a user may attach only a file of a row that they may read, or one that files.add has saved on this device within seven days: add it again';
      throw new AccessError('denied', text);
    }
    if (this.#isFull) throw noRoom();
    const reservedBytes = reservation ? 0 : await quota.reservedBytes();
    const settle = (usedBytes: number): void => {
      quota.check(size, usedBytes, reservedBytes);
      if (reservation) quota.release(id);
    };
    return { payer: quota.payer, settle };
  }

  async onDetach(collection: string, stored: StoredRow, { id }: Attachment): Promise<void> {
    const served = this.#served(collection);
    if (served && this.#shows(served, await served.context.validator.read(stored), id)) {
      this.#detached.add(id);
    }
  }

  async #isReadable(id: string, { payer }: Quota): Promise<boolean> {
    const range = { prefix: `${id}/`, limit: 1_000 };
    const { entries } = await this.#tx.partition<Holding>(holdingsOf(id)).range(range);
    const holdings = entries
      .map(([, holding]) => holding)
      .filter(({ collection }) => this.#served(collection))
      .sort((a, b) => Number(b.payer === payer) - Number(a.payer === payer));
    for (const { collection, row: key } of holdings.slice(0, ROW_COUNT_MAX)) {
      const served = this.#served(collection) as ServedCollection;
      const row = await served.context.use(rows => rows.in(this.#tx).get(key));
      if (row && this.#shows(served, row, id)) return true;
    }
    return false;
  }

  #shows(served: ServedCollection, row: StoredRow, id: string): boolean {
    const hasFile = attachmentsOf(row, served.context.files).some(file => file.id === id);
    return hasFile && mayRead(this.#services.rules, served, this.#user, row);
  }

  /** Null for a collection without a rule. */
  #served(name: string): ServedCollection | null {
    try {
      return this.#services.rules.collection(name);
    } catch (error) {
      if (codeOf(error) === 'denied') return null;
      throw error;
    }
  }
}
