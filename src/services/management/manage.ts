import * as v from 'valibot';
import type { Tabring } from '../../index.ts';
import { objects } from '../objects/index.ts';
import { TEXT_LENGTH_MAX } from './aggregation/tab-row.ts';
import { checks } from './errors.ts';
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
  restart: v.optional(v.function()),
  onError: v.optional(v.function()),
  promoteTo: v.optional(v.picklist(['auto', 'member'])),
  builtIns: v.optional(v.boolean()),
  unsafeWithoutRules: v.optional(v.array(v.picklist(OPTIONAL_RULES))),
});

/**
 * Starts management in this tab: the built-in loops, the policy and aggregation. Call it in every tab. A further call
 * returns the open manager, and replaces those of its callbacks that it is given.
 *
 * @throws ManagementError `invalid-argument`, also if another option differs from that of the open manager;
 * `invalid-policy` for `defaults`.
 */
export function manage(ring: Tabring, options: ManageOptions = {}): Manager {
  checks.ring(ring);
  checkArgument('options', optionsSchema, options);
  const settings = { ...options, space: options.space ?? objects(ring) };
  const open = managerOf(ring);
  if (open instanceof TabManager) return TabManager.reopen(open, settings);
  const manager = new TabManager(ring, settings);
  publish(manager);
  return manager;
}
