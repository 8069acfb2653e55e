import { isRecord } from '../../../kit/checks.ts';
import { AccessError } from '../errors.ts';
import { termsOf, type ServedCollection } from './allow.ts';

/** No person has this id. */
const SAMPLE_ID = '0'.repeat(32);

/** Throws if each person reads their own rows, and a level alone lets others write such rows. */
export function checkOpenScope(rules: ServedCollection): void {
  const writes = (['insert', 'update'] as const).filter(
    name => rules[name] === 'reader' || rules[name] === 'writer',
  );
  if (rules.author !== undefined || writes.length === 0) return;

  const field = ownerField(rules, 'reader') ?? ownerField(rules, 'writer');
  if (field === undefined) return;

  throw new AccessError(
    'invalid-argument',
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
