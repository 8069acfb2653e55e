import { isRecord } from '../../../kit/checks.ts';
import { termsOf, type ActionRules, type ServedCollection } from './allow.ts';
import type { Reference } from './group-rules.ts';

/* Rules that may allow more than was meant, and queries that may cost more. They may also be meant, so they are no errors. */

/** No person has this id. */
const SAMPLE_ID = '0'.repeat(32);

const scanned = new WeakSet<object>();
const warned = new WeakMap<object, Set<string>>();

function warnOnce(subject: object, text: string): void {
  const texts = warned.get(subject) ?? new Set<string>();
  // oxlint-disable-next-line no-console -- `serve` succeeds, so it cannot carry the message.
  if (!texts.has(text)) console.warn(`tabring: ${text}`);
  warned.set(subject, texts.add(text));
}

export function warnOfOpenReads(
  action: object,
  title: string,
  { group, reads }: ActionRules<unknown>,
): void {
  if (group === undefined || reads !== undefined) return;
  warnOnce(
    action,
    `${title} has a group, but reads the rows of all groups, also of those that its caller has left. Add reads: 'groups' to its rule, or reads: 'all' if that is meant.`,
  );
}

/** Once for each collection, because clients choose the fields that `hint` names. */
export function warnOfScan(
  context: { readonly name: string },
  rowCount: number,
  hint: string,
): void {
  if (scanned.has(context)) return;
  scanned.add(context);
  warnOnce(
    context,
    `no index of ${context.name} serves a client's query, so the gateway filters the rows of its scope. That fails above ${rowCount} rows: ${hint}.`,
  );
}

export function warnOfSharedChild({ child, parent }: Reference): void {
  if (child.group !== undefined || child.isShared) return;
  warnOnce(
    child.context,
    `${child.context.name} refers to ${parent.context.name}, whose rows belong to groups, but its own rule has no group, so it is not limited to members. Add group with a field, or group: false if that is meant.`,
  );
}

/** Warns if each person reads their own rows, and a level alone lets others write such rows. */
export function warnOfOpenScope(rules: ServedCollection): void {
  const writes = (['insert', 'update'] as const).filter(
    name => rules[name] === 'reader' || rules[name] === 'writer',
  );
  if (rules.author !== undefined || writes.length === 0) return;
  const field = ownerField(rules, 'reader') ?? ownerField(rules, 'writer');
  if (field === undefined) return;
  warnOnce(
    rules.context,
    `each person reads the rows of ${rules.context.name} by their ${field}, but ${writes.join(' and ')} can put a row into another person's scope. Add author: '${field}', or use a function as the rule.`,
  );
}

/** The field of a user's scope that has the user's id. */
function ownerField(
  { read = 'reader' }: ServedCollection,
  level: 'reader' | 'writer',
): string | undefined {
  try {
    const scope: unknown = termsOf(read)[1]?.({
      user: { id: SAMPLE_ID, level, groups: {} },
    } as never);
    if (scope instanceof Promise) scope.catch(() => {}); // The first real call reports it.
    return Object.entries(isRecord(scope) ? scope : {}).find(([, value]) =>
      String(value).includes(SAMPLE_ID),
    )?.[0];
  } catch {
    return undefined; // A rule need not know the sample user.
  }
}
