import type { ReactNode } from 'react';
import type { User } from 'tabring/client';
import { peerColour, peerName } from 'tabring/elements';
import type { Db } from './data.ts';

/** What each section of the page gets. */
export interface SectionProps {
  readonly db: Db;
  readonly user: User & { readonly id: string };
  /** Shows why a change could not be saved. The outbox shows later rejections. */
  readonly run: (change: Promise<unknown>) => void;
}

/** A person's name is derived from the id, which the gateway has checked. */
export function Name({ id }: { id: string }) {
  return <b style={{ color: peerColour(id) }}>{peerName(id)}</b>;
}

interface ItemProps {
  readonly isPending: boolean;
  /** Without it, the item has no button. */
  readonly onDelete: (() => void) | false;
  readonly label: string;
  readonly children: ReactNode;
}

export function Item({ isPending, onDelete, label, children }: ItemProps) {
  return (
    <li className={isPending ? 'item pending' : 'item'}>
      <div>{children}</div>
      {onDelete && (
        <button aria-label={`Delete “${label}”`} onClick={onDelete}>
          Delete
        </button>
      )}
    </li>
  );
}

interface ListState {
  readonly rows: readonly unknown[];
  readonly isLoading: boolean;
  readonly error: unknown;
}

/** Says why a list has no rows, or may be out of date. */
export function ListHint({ state, empty }: { state: ListState; empty: string }) {
  if (state.error) return <p role="alert">This list may be out of date: {messageOf(state.error)}</p>;
  if (state.rows.length > 0) return null;
  return <p className="hint">{state.isLoading ? 'Loading…' : empty}</p>;
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
