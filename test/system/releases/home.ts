import type {} from '../tabs/pages/collections.ts';

/* The application whose data the releases from 68aefb55 on have stored, and that data. */

export const FIRST_SECRET = 'a made-up secret for a test';

type Task = { id: number; owner: string; due: number };
type Note = { id: string; likes: number };

/** Joins, and sets the page's `home`. Runs in pages of 20463286 and in today's. */
export async function openHome(place: { signaling: string; secret: string }) {
  const { actions, collection, outbox } = window.collections;
  const ring = await window.Tabring.join({
    network: 'home',
    ...place,
    vault: true,
    mayContinue: true,
  });
  const tasks = collection<Task>(ring, 'tasks', { indexes: { agenda: ['owner', 'due'] } });
  const notes = collection<Note>(ring, 'notes', { offline: true });
  // A second commit of this action would show in the count.
  const { like } = actions(ring, 'board', {
    like: (tx, id: string) => notes.in(tx).update(id, old => ({ ...old, likes: old.likes + 1 })),
  });
  const likesOf = (rows: readonly Note[]) =>
    Object.fromEntries(rows.map(({ id, likes }) => [id, likes]));
  const home = {
    ...{ ring, tasks, notes, like, likesOf, outbox: outbox(ring) },
    async read() {
      const { bytes, ...value } = (await ring.get<{ bytes: Uint8Array }>('value'))!;
      const agendaOf = async (owner: string) =>
        (await tasks.where({ owner }).orderBy('due').all()).map(({ id }) => id);
      const keys = ['deleted', 'of ann', 'of bob', 'both'];
      return {
        value: { ...value, bytes: [...bytes] },
        keys: await Promise.all(keys.map(async key => (await ring.get(key)) ?? null)),
        tags: (await ring.set<string>('tags').values()).sort(),
        taskCount: await tasks.where({}).count(),
        agendas: { ann: await agendaOf('ann'), bob: await agendaOf('bob') },
        likes: likesOf(await notes.where({}).all()),
        conflicts: (await ring.conflicts())
          .map(({ kind, key, kept, other }) => ({ kind, key, kept, other }))
          .sort((a, b) => a.kind.localeCompare(b.kind)),
      };
    },
  };
  Object.assign(window, { home });
  return null as unknown as typeof home;
}

export type Home = Awaited<ReturnType<typeof openHome>>;

/** What `home.read` returns from the vault. */
export const COMMITTED = {
  value: { text: 'één', list: [1.5, null, true], bytes: [0, 255] },
  keys: [null, 'ann', 'bob', 'ann'],
  tags: ['a', 'c'],
  taskCount: 7,
  agendas: { ann: [1, 7, 5], bob: [6, 4, 2, 0] },
  likes: { bread: 1, milk: 0 },
  conflicts: [
    { kind: 'key', key: 'both', kept: 'ann', other: 'bob' },
    {
      kind: 'row',
      key: 1,
      kept: { id: 1, owner: 'ann', due: 0 },
      other: { id: 1, owner: 'ann', due: 20 },
    },
  ],
};

/** The same after Bob's pending action, which likes the bread, has committed once. */
export const WITH_PENDING = { ...COMMITTED, likes: { bread: 2, milk: 0 } };
