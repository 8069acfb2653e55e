import { isRecord } from '../../../kit/checks.ts';
import type { StoredRow } from '../../collections/remote/client-side.ts';
import type { CollectionRules } from './allow.ts';

/** No person has this id. */
const SAMPLE_ID = '0'.repeat(32);

const warned = new WeakSet<object>();

/** Warns once if each person reads their own rows, and a level alone lets others write such rows. */
export function warnOfOpenScope(
  context: { readonly name: string },
  rules: CollectionRules<StoredRow>,
): void {
  const writes = (['insert', 'update'] as const).filter(
    name => rules[name] === 'reader' || rules[name] === 'writer',
  );
  if (rules.author !== undefined || writes.length === 0 || warned.has(context)) return;
  const field = ownerField(rules, 'reader') ?? ownerField(rules, 'writer');
  if (field === undefined) return;
  warned.add(context);
  // oxlint-disable-next-line no-console -- The rule may be meant, so this is no error.
  console.warn(
    `tabring: each person reads the rows of ${context.name} by their ${field}, but ${writes.join(' and ')} can put a row into another person's scope. Add author: '${field}', or use a function as the rule.`,
  );
}

/** The field of a user's scope that has the user's id. */
function ownerField(
  { read }: CollectionRules<StoredRow>,
  level: 'reader' | 'writer',
): string | undefined {
  try {
    const scope: unknown =
      typeof read === 'function' && read({ user: { id: SAMPLE_ID, level, groups: {} } });
    if (scope instanceof Promise) scope.catch(() => {}); // The first real call reports it.
    return Object.entries(isRecord(scope) ? scope : {}).find(([, value]) =>
      String(value).includes(SAMPLE_ID),
    )?.[0];
  } catch {
    return undefined; // A rule need not know the sample user.
  }
}
