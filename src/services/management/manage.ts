import * as v from 'valibot';
import type { Tabring } from '../../index.ts';
import { objects } from '../objects/index.ts';
import { TEXT_LENGTH_MAX } from './aggregation/tab-row.ts';
import { ManagementError } from './errors.ts';
import { OPTIONAL_RULES } from './loop/rules.ts';
import type { ManageOptions, Manager } from './manager-types.ts';
import { managerOf, publish } from './registry.ts';
import { checkArgument } from './schemas.ts';
import { TabManager } from './tab-manager.ts';

const text = v.optional(v.pipe(v.string(), v.maxLength(TEXT_LENGTH_MAX)));
const optionsSchema = v.object({
  zone: text,
  version: text,
  attributes: v.optional(v.function()),
  builtIns: v.optional(v.boolean()),
  unsafeWithoutRules: v.optional(v.array(v.picklist(OPTIONAL_RULES))),
});

/**
 * Starts management in this tab: the built-in loops, the policy and aggregation. Call it once in every tab.
 *
 * @throws ManagementError `invalid-argument`, also if the tab has a manager; `invalid-policy` for `defaults`.
 */
export function manage(ring: Tabring, options: ManageOptions = {}): Manager {
  if (typeof (ring as Partial<Tabring> | null)?.ask !== 'function') {
    throw new ManagementError('invalid-argument', 'ring must be the result of await Tabring.join');
  }
  checkArgument('options', optionsSchema, options);
  if (managerOf(ring)) {
    throw new ManagementError('invalid-argument', 'this tab has a manager already: close it first');
  }
  const manager = new TabManager(ring, { ...options, space: options.space ?? objects(ring) });
  publish(manager);
  return manager;
}
