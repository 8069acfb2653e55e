import type { Collection } from '../collection.ts';
import type { RowId } from '../model/index-entry.ts';
import type { PendingAction } from '../local/offline/disk/contract.ts';

type Named<Name extends string, Args> = PendingAction & {
  readonly name: Name;
  readonly args: Args;
};

type WritesOf<Name extends string, Input> =
  | Named<`${Name}.insert` | `${Name}.put`, Input>
  | Named<`${Name}.update`, { readonly id: RowId; readonly changes: Partial<Input> }>
  | Named<`${Name}.delete`, { readonly id: RowId }>;

type CallsOf<Name extends string, Group> = {
  [Action in keyof Group & string]: Group[Action] extends (...args: infer Args) => unknown
    ? Named<`${Name}.${Action}`, Args[0]>
    : never;
}[keyof Group & string];

/**
 * What these offline collections and groups of actions put into the outbox, by their names:
 * `ActionOf<{ bills: typeof bills; money: typeof money }>`. A check of `name` selects the type of `args`. Nothing is checked
 * at run time, and the outbox may also have the actions of other pages and of documents.
 */
export type ActionOf<Sources> = {
  [Name in keyof Sources & string]: Sources[Name] extends Collection<infer _Row, infer Input>
    ? WritesOf<Name, Input>
    : CallsOf<Name, Sources[Name]>;
}[keyof Sources & string];
