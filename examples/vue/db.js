import { Refusal } from 'tabring/client';
import { actions, collection } from 'tabring/collections';
import * as v from 'valibot';

export const NETWORK = { network: 'planner', signaling: '/signaling' };

const id = v.string();
const team = v.string();
const who = v.string();
const text = v.pipe(v.string(), v.trim(), v.nonEmpty(), v.maxLength(80));

export const NewShift = v.object({
  team,
  title: text,
  day: v.pipe(v.string(), v.isoDate()),
  capacity: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(99)),
});
export const Choice = v.object({ team, shiftId: id });
const Plan = v.object({ id, size: v.number(), name: v.string() });

/** The collections and actions, for the office's ring and for clients. Each team is a group. */
export function openDb(store, { offline = true } = {}) {
  const teams = collection(store, 'teams', { row: v.object({ id, name: text }), offline });
  const names = collection(store, 'names', {
    row: v.object({ id, team, who, name: text }),
    indexes: { byTeam: ['team'] },
    offline,
  });
  const shifts = collection(store, 'shifts', {
    row: v.object({ id, ...NewShift.entries, plan: v.optional(Plan) }),
    indexes: { byDay: ['team', 'day', 'title'] },
    files: ['plan'],
    offline,
  });
  // The first sign-ups of a shift have its places, and the others wait.
  const signups = collection(store, 'signups', {
    row: v.object({ id, team, shiftId: id, who, rank: v.number() }),
    indexes: { inOrder: ['team', 'shiftId', 'rank'] },
    references: { shiftId: { to: shifts, onDelete: 'cascade' } },
    offline,
  });
  const lineOf = (tx, shift) =>
    signups.in(tx).where({ team: shift.team, shiftId: shift.id }).orderBy('rank').all();

  const planner = actions(store, 'planner', {
    async add(tx, shift) {
      await shifts.in(tx).insert({ ...shift, id: tx.id() });
    },
    async signUp(tx, choice, { user }) {
      const shift = await shifts.in(tx).get(choice.shiftId);
      if (shift?.team !== choice.team) throw new Refusal('This shift was removed.');
      const line = await lineOf(tx, shift);
      if (line.some(one => one.who === user.id)) throw new Refusal('You are signed up already.');
      const rank = (line.at(-1)?.rank ?? 0) + 1;
      await signups.in(tx).insert({ ...choice, id: tx.id(), who: user.id, rank });
      return line.length < shift.capacity ? 'place' : 'waiting';
    },
  });

  /** A live function: the shifts of a team, each with its people in order. */
  async function board(tx, teamId) {
    const withName = async signup => ({
      ...signup,
      name: (await names.in(tx).get(`${teamId}/${signup.who}`))?.name ?? 'Without a name',
    });
    const withPeople = async shift => ({
      ...shift,
      line: await Promise.all((await lineOf(tx, shift)).map(withName)),
    });
    const found = await shifts.in(tx).where({ team: teamId }).orderBy(['day', 'title']).all();
    return Promise.all(found.map(withPeople));
  }

  return { teams, names, shifts, signups, ...planner, board };
}
