import * as v from 'valibot';
import type { Device, DiskTransaction } from './disk/device.ts';

/*
 * A peer's plain `add` keeps its file with a hold; see `services/files/keeping/holds.ts`. Beside an outbox, the `add`
 * may be made offline, and its edit may be cancelled. So the outbox's database remembers what is left to do:
 *
 *   hold/ID/NAME
 */

const holdSchema = v.object({
  id: v.string(),
  name: v.string(),
  /** Orders the holds of one file. */
  number: v.number(),
  /** An `owed` hold must still be entered in the ring, and a `cancelled` one must still be ended there. */
  state: v.picklist(['owed', 'entered', 'cancelled', 'ended']),
  /** The ids of the edits that have named the file since this `add`. */
  edits: v.array(v.string()),
});

export type SavedHold = v.InferOutput<typeof holdSchema>;

/** What the outbox knows of its edits with files. */
export interface Edits {
  /** The files of each pending edit, by the edit's id. */
  readonly pending: ReadonlyMap<string, readonly string[]>;
  /** Whether an edit that is no longer pending is known not to have committed. */
  hasFailed(id: string): boolean;
}

/** The holds of the files that a peer has saved beside its outbox. */
export class SavedHolds {
  readonly #device: Device;

  constructor(device: Device) {
    this.#device = device;
  }

  add(id: string, name: string, state: 'owed' | 'entered'): Promise<void> {
    return this.#device.transact('readwrite', async tx => {
      const numbers = (await holdsIn(tx, id)).map(({ number }) => number);
      put(tx, { id, name, number: Math.max(0, ...numbers) + 1, state, edits: [] });
    });
  }

  /** The holds of one file or of all, the oldest first. */
  list(id?: string): Promise<SavedHold[]> {
    return this.#device.transact('readonly', tx => holdsIn(tx, id));
  }

  /** Notes that the ring has followed a hold, unless its state has changed meanwhile. */
  markDone(hold: SavedHold): Promise<void> {
    return this.#device.transact('readwrite', async tx => {
      const known = await tx.get(keyOf(hold));
      if (!v.is(holdSchema, known) || known.state !== hold.state) return;

      put(tx, { ...known, state: hold.state === 'owed' ? 'entered' : 'ended' });
    });
  }

  /** Makes the holds follow their edits, and returns those that are left. */
  follow(edits: Edits): Promise<SavedHold[]> {
    return this.#device.transact('readwrite', async tx => {
      const holds = await holdsIn(tx);
      const left: SavedHold[] = [];
      for (const hold of holds) {
        const next = followed(hold, newEditsOf(hold, holds, edits), edits);
        const isSaved = (await tx.get(`file/${hold.id}`)) !== undefined;
        if (next === null || !(isSaved || next.state === 'cancelled')) {
          tx.delete(keyOf(hold));
          continue;
        }

        if (next !== hold) put(tx, next);
        left.push(next);
      }
      return left;
    });
  }
}

/** An edit belongs to the latest `add` of its file. */
function newEditsOf(hold: SavedHold, holds: readonly SavedHold[], { pending }: Edits): string[] {
  const ofFile = holds.filter(({ id }) => id === hold.id);
  if (ofFile.at(-1) !== hold) return [];

  const known = new Set(ofFile.flatMap(({ edits }) => edits));
  const naming = [...pending].filter(([, files]) => files.includes(hold.id));
  return naming.map(([edit]) => edit).filter(edit => !known.has(edit));
}

/** A hold is cancelled when all of its edits have failed. Null once one has committed: the ring then decides its end. */
function followed(hold: SavedHold, newEdits: readonly string[], edits: Edits): SavedHold | null {
  if (newEdits.length > 0) {
    // A rejected edit can be retried, and then needs its hold again.
    const state = hold.state === 'entered' ? 'entered' : 'owed';
    return { ...hold, state, edits: [...hold.edits, ...newEdits] };
  }

  const isUndecided = hold.edits.length === 0 || hold.edits.some(id => edits.pending.has(id));
  if (isUndecided) return hold;
  if (hold.edits.every(id => edits.hasFailed(id))) {
    return { ...hold, state: 'cancelled', edits: [] };
  }
  return hold.state === 'entered' ? null : { ...hold, edits: [] };
}

async function holdsIn(tx: DiskTransaction, id?: string): Promise<SavedHold[]> {
  const prefix = id === undefined ? 'hold' : `hold/${id}`;
  const stored = await tx.list(`${prefix}/`, `${prefix}0`);
  return stored.filter(one => v.is(holdSchema, one)).sort((a, b) => a.number - b.number);
}

function put(tx: DiskTransaction, hold: SavedHold): void {
  tx.put(keyOf(hold), hold);
}

function keyOf({ id, name }: SavedHold): string {
  return `hold/${id}/${name}`;
}
