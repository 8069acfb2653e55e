import * as v from 'valibot';
import type { Tabring } from '../../../../src/index.ts';
import type { Client, GroupLevel } from '../../../../src/services/access/client/index.ts';
import { allow } from '../../../../src/services/access/gateway/index.ts';
import {
  actions,
  collection,
  type PartitionStore,
} from '../../../../src/services/collections/index.ts';
import type { WorldOptions } from '../../../support/world.ts';
import { Club, type ConnectChoices, type Post, type ServeChoices } from '../club.ts';

const [id, team] = [v.string(), v.string()];
const Note = v.object({ id, team, taskId: v.string() });

export function openTeams(store: PartitionStore, offline = false) {
  const tags = collection(store, 'tags', { row: v.object({ id }) });
  const tasks = collection(store, 'tasks', {
    row: v.object({
      id,
      team,
      due: v.number(),
      title: v.optional(v.string()),
      tag: v.optional(v.string()),
    }),
    references: { tag: { to: tags, onDelete: 'cascade' } },
    indexes: { byDue: ['team', 'due'] },
    unique: { title: ['team', 'title'] },
    offline,
  });
  const remarks = collection(store, 'remarks', {
    row: Note,
    indexes: { byTeam: ['team'] },
    references: { taskId: { to: tasks } },
  });
  const stars = collection(store, 'stars', {
    row: v.object({ id, taskId: v.string() }),
    references: { taskId: { to: tasks } },
  });
  const teams = collection(store, 'teams', { row: v.object({ id, motto: v.string() }), offline });
  const { remark, move, spoil } = actions(store, 'teams', {
    remark: (tx, note: v.InferOutput<typeof Note>) => remarks.in(tx).insert(note),
    /** It trusts the ids in its argument. */
    async spoil(tx, { id: how, taskId }: v.InferOutput<typeof Note>) {
      const { team: found, due } = (await tasks.in(tx).get(taskId))!;
      if (how === 'update') await tasks.in(tx).update(taskId, { due: 9 });
      else if (how === 'delete') await tasks.in(tx).delete(taskId);
      else await tasks.in(tx).insert({ id: `${taskId} again`, team: found, due });
    },
    async move(tx, note: v.InferOutput<typeof Note>) {
      await tasks.in(tx).update(note.taskId, { team: note.team });
      await remarks.in(tx).update(note.id, { team: note.team });
    },
  });
  return { tasks, remarks, stars, tags, teams, remark, move, spoil };
}

export type Teams = ReturnType<typeof openTeams>;

const served = new WeakMap<Tabring, Teams>();

/** The collections of a gateway. */
export const teamsOf = ({ ring }: Post): Teams => served.get(ring) as Teams;

export const TEAMS: ServeChoices = {
  groups: { create: 'reader', newcomers: true },
  presence: { club: 'reader', 'board/:group': 'reader' },
  rules(db, ring) {
    const app = openTeams(ring);
    served.set(ring, app);
    const group = 'team';
    return [
      allow(db.comments, { read: 'reader', insert: 'reader' }),
      allow(app.tasks, {
        group,
        read: 'reader',
        insert: 'writer',
        update: ({ user, before, changed }) =>
          user.groups[before.team] !== 'reader' && !changed.includes('title'),
        delete: 'admin',
      }),
      allow(app.remarks, { group, read: 'writer', insert: 'reader' }),
      allow(app.stars, { group: false, insert: 'reader' }),
      allow(app.teams, { group: 'id', read: 'reader', insert: 'admin', delete: 'admin' }),
      allow(app.remark, { group, reads: 'all', call: 'writer', accepts: Note }),
      allow(app.tags, { read: 'reader', delete: 'reader' }),
      allow(app.spoil, { group, reads: 'all', call: 'writer', accepts: Note }),
      allow(app.move, { group, reads: 'all', call: 'admin', accepts: Note }),
    ];
  },
};

export function runTeams<T>(
  test: (club: Club, post: Post) => Promise<T>,
  choices: ServeChoices = {},
  options: WorldOptions = {},
): Promise<T> {
  return Club.run(test, { ...TEAMS, ...choices }, options);
}

/** A reader of the network. */
export async function admit(club: Club, choices: ConnectChoices = {}) {
  const guest = await club.admit('reader', choices);
  return { ...guest, ...openTeams(guest.client, choices.offline), groups: guest.client.groups };
}

export async function join(
  { gateway }: Post,
  group: string,
  { client }: { readonly client: Client },
  level: GroupLevel,
): Promise<void> {
  await client.accept(await gateway.groups.invite(group, { level }));
}

/** New groups, each with a task `NAME1`, `NAME2`, … for each of these days. */
export async function teamsWith<Name extends string>(
  post: Post,
  days: Record<Name, readonly number[]>,
): Promise<Record<Name, string>> {
  const ids: Record<string, string> = {};
  for (const [label, dues] of Object.entries<readonly number[]>(days)) {
    const { id: own } = await post.gateway.groups.create({ label });
    ids[label] = own;
    await teamsOf(post).tasks.insertAll(dues.map(due => ({ id: label + due, team: own, due })));
  }
  return ids;
}

export const idsOf = (rows: readonly { readonly id: string }[]): string =>
  rows.map(row => row.id).join(' ');
