import type { Transaction } from '../../../index.ts';
import type { Conditions, RowId } from '../../collections/index.ts';
import { CollectionError, type StoredRow } from '../../collections/remote/client-side.ts';
import type { RowChange } from '../../collections/remote/gateway-side.ts';
import { AccessError } from '../errors.ts';
import { GROUP_ID_LENGTH, LEVELS, type Level, type User } from '../protocol/levels.ts';
import type { ServedCollection } from './allow.ts';

const PLACEHOLDER = ':group';

/** `visitor` unless the value is the id of one of the user's groups. */
export function levelIn({ groups }: User, group: unknown): Level {
  return (typeof group === 'string' && Object.hasOwn(groups, group) && groups[group]) || 'visitor';
}

export function highestGroupLevel({ groups }: User): Level {
  return LEVELS.findLast(level => Object.values<Level>(groups).includes(level)) ?? 'visitor';
}

export function isGroupPattern(pattern: string): boolean {
  return pattern.includes(PLACEHOLDER);
}

/** The text that the name of a presence has in place of the pattern's `:group`; null if it does not match. */
export function groupIn(name: string, pattern: string): string | null {
  const start = pattern.indexOf(PLACEHOLDER);
  const group = name.slice(start, start + GROUP_ID_LENGTH);
  return start >= 0 && pattern.replaceAll(PLACEHOLDER, () => group) === name ? group : null;
}

/** Throws unless the collection can keep its groups apart. */
export function checkGroupField({ context, group, list = true }: ServedCollection): void {
  const { name, key, indexes } = context;
  if (group === undefined || group === key) return;
  const refusal = (reason: string): AccessError =>
    new AccessError('invalid-argument', `${name} has the group field ${group}, so ${reason}`);
  const shared = indexes.find(({ isUnique, fields }) => isUnique && !fields.includes(group));
  if (shared) {
    throw refusal(
      `its unique index by ${shared.fields.join(', ')} must include it: otherwise one group could take and detect the values of another`,
    );
  }
  if (list && !indexes.some(({ fields }) => fields[0] === group)) {
    throw refusal(`an index must begin with it: declare indexes: { byGroup: ['${group}'] }`);
  }
}

/** A declared reference to a collection with a group. */
export interface Reference {
  readonly child: ServedCollection;
  readonly field: string;
  readonly parent: ServedCollection;
}

/** Throws if the children of a group's rows would reach other groups, unless their rule says so. */
export function checkChildGroup({ child, parent }: Reference): void {
  if (child.group !== undefined || child.isShared) return;

  throw new AccessError(
    'invalid-argument',
    `${child.context.name} refers to ${parent.context.name}, whose rows belong to groups, but its own rule has no group, so it is not limited to members. Add group with a field, or group: false if that is meant.`,
  );
}

/** Keeps the references of a gateway's writes within a group. */
export class GroupReferences {
  readonly all: readonly Reference[];

  constructor(collections: ReadonlyMap<string, ServedCollection>) {
    this.all = [...collections.values()].flatMap(child =>
      child.context.indexes.flatMap(({ fields: [field = ''], constraints = [] }) =>
        constraints.flatMap(constraint => {
          const parent = constraint.type === 'references' && collections.get(constraint.collection);
          return parent && parent.group !== undefined ? { child, field, parent } : [];
        }),
      ),
    );
  }

  /**
   * Checks the changes of one write or action. To a row of another group, a parent looks missing. A row without a group
   * field needs a parent in a group of `writer`, which is null for the trusted code of an action.
   */
  async check(tx: Transaction, changes: readonly RowChange[], writer: User | null): Promise<void> {
    const checks = this.all.flatMap(reference => {
      const { child, field, parent } = reference;
      const parents = child.group === undefined ? [] : changed(changes, parent, [parent.group]);
      return [
        ...changed(changes, child, [field, child.group]).map(({ after }) =>
          checkParent(tx, reference, after, writer),
        ),
        ...parents
          .filter(({ before }) => before)
          .map(({ id, after }) => checkChildren(tx, reference, id, groupOf(parent, after))),
      ];
    });
    await Promise.all(checks);
  }
}

function groupOf({ group = '' }: ServedCollection, row: object): unknown {
  return (row as StoredRow)[group] ?? null;
}

/** The rows of a collection that are new, or differ in one of these fields, as they are after all changes. */
function changed(
  changes: readonly RowChange[],
  { context }: ServedCollection,
  fields: readonly (string | undefined)[],
): (RowChange & { readonly after: StoredRow })[] {
  const net = new Map<RowId, RowChange>();
  for (const change of changes.filter(each => each.context.name === context.name)) {
    net.set(change.id, { ...(net.get(change.id) ?? change), after: change.after });
  }
  return [...net.values()].flatMap(({ after, ...row }) =>
    after && fields.some(field => field !== undefined && row.before?.[field] !== after[field])
      ? { ...row, after }
      : [],
  );
}

async function checkParent(
  tx: Transaction,
  { child, field, parent }: Reference,
  row: StoredRow,
  writer: User | null,
): Promise<void> {
  const id = row[field];
  if (typeof id !== 'string' && typeof id !== 'number') return;
  const found = await parent.collection.in(tx).get(id);
  if (!found) return; // The reference itself refuses that.
  const group = groupOf(parent, found);
  const isAllowed =
    child.group === undefined
      ? !writer || levelIn(writer, group) !== 'visitor'
      : group === groupOf(child, row);
  if (isAllowed) return;
  const text = `the ${field} of a row of ${child.context.name} refers to a row of another group`;
  throw new CollectionError('not-found', text);
}

async function checkChildren(
  tx: Transaction,
  { child, field, parent }: Reference,
  id: RowId,
  group: unknown,
): Promise<void> {
  const rows = await child.collection
    .in(tx)
    .where({ [field]: id } as Conditions<StoredRow>)
    .all();
  if (rows.every(row => groupOf(child, row) === group)) return;
  const text = `a row of ${parent.context.name} cannot move to another group without the rows of ${child.context.name} that refer to it`;
  throw new CollectionError('referenced', text);
}
