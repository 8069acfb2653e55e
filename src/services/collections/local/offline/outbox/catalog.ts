import type { Transaction } from '../../../../../index.ts';
import { VERSION, versionOf, type RowId, type StoredRow } from '../../../model/index-entry.ts';
import type { RowContext, RowStep } from '../../../support/backend.ts';
import { replayChanges, type RowChange } from '../../../support/row-changes.ts';
import {
  applyStep,
  deleteStep,
  insertValidStep,
  putValidStep,
  updateStep,
} from '../../../support/row-steps.ts';
import { withIds } from './action-ids.ts';
import type { ActionFunction, Caller } from '../disk/contract.ts';
import type { Companion, Copy } from '../copy/copy.ts';
import { olderPatchStep, type Patch } from './older-edits.ts';
import { keepingUndeclared } from './partial-put.ts';
import type { Action, Intent } from '../disk/records.ts';
import type { Table } from '../copy/table.ts';

export interface ActionGroup {
  readonly name: string;
  readonly version: number;
  readonly functions: Readonly<Record<string, ActionFunction>>;
}

/** Runs an action in a transaction or a draft. */
export type ActionWork = (tx: Transaction) => unknown;

export type StoredChange = Omit<RowChange, 'context'> & {
  readonly collection: string;
  readonly version: number;
};

const PEER: Caller = { id: 'peer', level: 'admin', groups: {} };

/** The actions that this page knows: the named ones that it has defined, and the writes of its offline collections. */
export class Catalog {
  readonly tables = new Map<string, Table>();
  /** The copies that only advance with these. The synchronizer keeps the list. */
  readonly companions = new Map<string, Companion>();
  /** The collections of a remote store. Their writes use the outbox also without a local copy. */
  readonly remoteContexts = new Map<string, RowContext>();
  readonly #groups = new Map<string, ActionGroup>();
  readonly #defined = new WeakSet<ActionGroup>();
  readonly #caller: () => Caller;
  readonly #device: string | undefined;

  /** `device` is the id of a client. */
  constructor(caller = (): Caller => PEER, device?: string) {
    this.#device = device;
    this.#caller = caller;
  }

  get copies(): Copy[] {
    const companions = [...this.companions.values()].filter(({ name }) => !this.tables.has(name));
    return [...this.tables.values(), ...companions];
  }

  /** Replaces a group of the same name and version. Returns false if this one was defined before. */
  define(group: ActionGroup): boolean {
    if (this.#defined.has(group)) return false;
    this.#groups.set(groupKey(group.name, group.version), group);
    this.#defined.add(group);
    return true;
  }

  /** Null if this page does not know the action. */
  workOf(intent: Action): ActionWork | null {
    const { kind, group, name, version, args } = intent;
    if (kind === 'undo') {
      const changes = this.changesOf(args as readonly StoredChange[]);
      return changes && (tx => replayUpgraded(tx, changes));
    }
    if (kind === 'row') {
      const context = this.contextOf(group, version);
      return context && (async tx => applyStep(context, tx, await stepOf(context, intent)));
    }
    const functions = this.#groups.get(groupKey(group, version))?.functions;
    if (!functions || !Object.hasOwn(functions, name)) return null;
    return tx =>
      functions[name]?.(withIds(tx, intent, this.#device), structuredClone(args) as never, {
        user: this.#caller(),
      });
  }

  /** A page knows the writes of its own version of a collection, and of earlier ones. */
  contextOf(name: string, version: number): RowContext | null {
    const context = this.tables.get(name)?.context ?? this.remoteContexts.get(name);
    return context && context.validator.version >= version ? context : null;
  }

  /** Null if this page does not know one of their collections. */
  changesOf(stored: readonly StoredChange[]): RowChange[] | null {
    const changes: RowChange[] = [];
    for (const { collection, version, ...change } of stored) {
      const context = this.contextOf(collection, version);
      if (!context) return null;
      changes.push({ context, ...change });
    }
    return changes;
  }
}

export function storedChanges(changes: readonly RowChange[]): StoredChange[] {
  return changes.map(({ context, ...change }) => ({
    collection: context.name,
    version: context.validator.version,
    ...change,
  }));
}

export function undoIntent(changes: readonly RowChange[]): Intent {
  return { kind: 'undo', group: 'undo', name: 'apply', version: 0, args: storedChanges(changes) };
}

export async function replayUpgraded(
  tx: Transaction,
  changes: readonly RowChange[],
): Promise<void> {
  await replayChanges(tx, await Promise.all(changes.map(upgraded)));
}

export async function stepOf(context: RowContext, intent: Intent): Promise<RowStep> {
  const { name, version, args } = intent;
  if (name === 'insert' || name === 'put') {
    const stored = { ...(args as StoredRow), ...(version > 0 && { [VERSION]: version }) };
    const row = await context.validator.current(stored);
    const valid = { id: row[context.key] as RowId, row };
    if (name === 'insert') return insertValidStep(context, valid);
    return keepingUndeclared(context, intent, putValidStep(context, valid));
  }
  const { id, changes } = args as Patch;
  if (name === 'delete') return deleteStep(context, id);
  return version === context.validator.version
    ? updateStep(context, id, changes)
    : olderPatchStep(context, intent);
}

/** An earlier version of the page may have recorded the change. */
async function upgraded({ context, id, before, after }: RowChange): Promise<RowChange> {
  const current = async (row: StoredRow | undefined) =>
    row && versionOf(row) < context.validator.version ? context.validator.current(row) : row;
  return { context, id, before: await current(before), after: await current(after) };
}

function groupKey(name: string, version: number): string {
  return `${version} ${name}`;
}
