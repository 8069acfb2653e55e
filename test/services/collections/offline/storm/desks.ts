import * as v from 'valibot';
import type { Tabring } from '../../../../../src/index.ts';
import {
  actions,
  collection,
  outbox,
  type RejectedAction,
} from '../../../../../src/services/collections/index.ts';
import { Draft } from '../../../../../src/services/collections/support/row-steps.ts';

const DESK_COUNT = 2;
/** `owner` is unique among all rows, and `note` among all updates. */
const DESK = v.object({ id: v.number(), owner: v.string(), note: v.optional(v.string()) });
const REMOVAL = v.object({ id: v.string(), owner: v.string() });

type Desk = v.InferOutput<typeof DESK>;

/** The tab's side of `Desks`. */
export interface DeskUser {
  /** Calls a random action that fits the rows that the tab shows. */
  edit(random: () => number): void;
  audit(): Promise<string[]>;
}

/**
 * People take, change and give up a few rows with the same keys. Checks that an edit applies only to the row that its
 * author saw, and is not rejected while that row exists.
 */
export class Desks {
  /** The tokens of the actions that were rejected for a rejected action, or for a replaced row. */
  readonly dependents = new Set<string>();
  readonly replaced = new Set<string>();
  retryCount = 0;
  /** By the token of an update or a removal, the owner of the row that its author saw. */
  readonly #saw = new Map<string, string>();
  readonly #rejectedOwners = new Set<string>();
  readonly #violations: string[];
  #tokenCount = 0;

  constructor(violations: string[]) {
    this.#violations = violations;
  }

  open(ring: Tabring): DeskUser {
    const desks = collection(ring, 'desks', { row: DESK, offline: true });
    const removals = collection(ring, 'removals', { row: REMOVAL, offline: true });
    const { remove } = actions(ring, 'desks', {
      remove: async (tx, { id, token }: { id: number; token: string }) => {
        // A removal that finds no local row in its first run has seen none.
        const isFirst = tx instanceof Draft && this.#saw.get(token) === '';
        if (isFirst) this.#saw.delete(token);
        const desk = await desks.in(tx).get(id);
        if (!desk) return;
        if (isFirst) this.#saw.set(token, desk.owner);
        await desks.in(tx).delete(id);
        await removals.in(tx).put({ id: token, owner: desk.owner });
      },
    });
    const box = outbox(ring);
    let shown: readonly Desk[] = [];
    const onRows = (rows: readonly Desk[]): void => {
      shown = rows;
      for (const { note = '', owner } of rows) this.#violations.push(...this.#check(note, owner));
    };
    desks.where({}).observe(onRows, { optimistic: true, onError: () => {} });
    box.listen(() => box.state.rejected.forEach(action => this.#onRejected(action)));
    const call = async (random: () => number): Promise<unknown> => {
      const [id, token] = [Math.floor(random() * DESK_COUNT), `desk${++this.#tokenCount}`];
      const rejected = box.state.rejected.find(({ name }) => name === 'desks.insert');
      if (rejected && random() < 0.2) return box.retry(rejected.id).then(() => this.retryCount++);
      // A row that the disk has refused was shown for a moment, and has never existed.
      const insert = () =>
        desks.insert({ id, owner: token }).catch((error: { code?: string }) => {
          if (error.code === 'store-full') this.#rejectedOwners.add(token);
          throw error;
        });
      if (!shown.some(desk => desk.id === id)) return insert();
      if (random() < 0.6) {
        return this.#saw.set(token, (await desks.update(id, { note: token })).owner);
      }
      this.#saw.set(token, '');
      await remove({ id, token }).saved;
      return insert();
    };
    return {
      edit: random =>
        void call(random).catch((error: { code?: string }) => {
          const expected = ['duplicate', 'incomplete', 'not-found', 'store-full'];
          if (!expected.includes(error.code ?? '')) this.#violations.push(String(error));
        }),
      audit: async () => this.#audit(await removals.where({}).all()),
    };
  }

  #onRejected({ name, args, error }: RejectedAction): void {
    if (!name.startsWith('desks.')) return;
    const { owner, token, changes } = args as { owner?: string; token?: string; changes?: Desk };
    if (owner) this.#rejectedOwners.add(owner);
    if (error.code !== 'depends-on-rejected') return;
    (error.dependsOn ? this.dependents : this.replaced).add(token ?? changes?.note ?? '');
  }

  #check(token: string, owner: string): string[] {
    const saw = this.#saw.get(token) || owner;
    return saw === owner ? [] : [`${token} was made for the row of ${saw}, not of ${owner}`];
  }

  #audit(removals: readonly v.InferOutput<typeof REMOVAL>[]): string[] {
    const gone = new Set([...this.#rejectedOwners, ...removals.map(({ owner }) => owner)]);
    const needless = [...this.dependents, ...this.replaced].filter(token => {
      const saw = this.#saw.get(token);
      return saw && !gone.has(saw);
    });
    return [
      ...removals.flatMap(({ id, owner }) => this.#check(id, owner)),
      ...needless.map(token => `${token} was rejected, but its row exists`),
    ];
  }
}
