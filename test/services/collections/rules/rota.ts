import * as v from 'valibot';
import {
  actions,
  collection,
  type Collection,
  type PartitionStore,
} from '../../../../src/services/collections/index.ts';

export const FULL = 'This shift is full';
export const TOO_FEW = 'More people have signed up';

export type Shift = { id: string; places: number };
export type Signup = { id: string; shift: string; phone?: string | undefined };

export type Rota = ReturnType<typeof rotaOf>;

/** A festival's rota. No write has a rule of its own, so only the checks keep a shift from overfilling. */
export function rotaOf(store: PartitionStore, { isOld = false, offline = false } = {}) {
  const shifts: Collection<Shift> = collection(store, 'shifts', {
    row: v.object({ id: v.string(), places: v.number() }),
    offline,
    ...(!isOld && {
      checks: {
        async enough(tx, { before, after }) {
          if (!after) return;
          if (before && after.places >= before.places) return;
          const taken = await signups.in(tx).where({ shift: after.id }).count();
          if (taken > after.places) throw new Error(TOO_FEW);
        },
      },
    }),
  });

  const signups: Collection<Signup> = collection(store, 'signups', {
    row: v.object({ id: v.string(), shift: v.string(), phone: v.optional(v.string()) }),
    references: { shift: { to: shifts, onDelete: 'cascade' } },
    offline,
    ...(!isOld && {
      checks: {
        async places(tx, { before, after }) {
          if (!after?.shift || after.shift === before?.shift) return;
          const [shift, taken] = await Promise.all([
            shifts.in(tx).get(after.shift),
            signups.in(tx).where({ shift: after.shift }).count(),
          ]);
          if (shift && taken > shift.places) throw new Error(FULL);
        },
      },
    }),
  });

  const calls = actions(store, 'rota', {
    signUp: (tx, row: Signup) => signups.in(tx).insert(row),
    async swap(tx, ids: readonly [string, string]) {
      const [one, other] = await Promise.all(ids.map(id => signups.in(tx).get(id)));
      if (!one || !other) throw new Error('One of them has left');
      await signups.in(tx).update(one.id, { shift: other.shift });
      await signups.in(tx).update(other.id, { shift: one.shift });
    },
  });
  return { shifts, signups, calls };
}
