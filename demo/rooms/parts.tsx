import { useState, type FormEvent, type ReactNode } from 'react';
import type { GroupLevel } from 'tabring/client';
import type { Query } from 'tabring/collections';
import { peerColour, peerName } from 'tabring/elements';
import { useRows } from 'tabring/react';
import { inWords } from '../frame/words.ts';
import { CLUB, type Db } from './data.ts';

/** What each section of the page gets. */
export interface SectionProps {
  readonly db: Db;
  /** The id of the club that is shown. */
  readonly club: string;
  /** Its level is the one in that club. */
  readonly user: { readonly id: string; readonly level: GroupLevel };
}

let savingCount = 0;

const askToStay = (event: Event): void => event.preventDefault();

/** A photo is scaled before tabring gets it, so the library's own guard would begin too late. */
function countSaving(step: 1 | -1): void {
  savingCount += step;
  document.body.classList.toggle('saving', savingCount > 0);
  if (savingCount > 0) addEventListener('beforeunload', askToStay);
  else removeEventListener('beforeunload', askToStay);
}

/** `problem` shows why a change could not be saved. The outbox shows later rejections. */
export function useChanges() {
  const [failure, setFailure] = useState<unknown>(null);
  const run = (change: Promise<unknown>): void => {
    setFailure(null);
    countSaving(1);
    void change.catch(setFailure).finally(() => countSaving(-1));
  };
  /** Empties the form's inputs at once, and puts the field `text` back if the change fails. */
  const submit =
    (save: (text: string, fields: FormData) => Promise<unknown>) =>
    (event: FormEvent<HTMLFormElement>) => {
      event.preventDefault();
      const form = event.currentTarget;
      const field = form.elements.namedItem('text') as HTMLInputElement;
      const text = field.value;
      const saved = save(text.trim(), new FormData(form));
      for (const input of form.querySelectorAll('input')) input.value = '';
      saved.catch(() => (field.value ||= text));
      run(saved);
    };
  return { run, submit, problem: failure !== null && <p role="alert">{inWords(failure)}</p> };
}

export function TextField({ label }: { label: string }) {
  return (
    <label className="wide">
      {label}
      <input name="text" required pattern=".*\S.*" maxLength={500} autoComplete="off" />
    </label>
  );
}

/** A person's name is derived from the id, which the gateway has checked. */
export function Name({ id }: { id: string }) {
  if (id === CLUB) return <b>The host</b>;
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
  if (state.error) return <p role="alert">This list may be out of date. {inWords(state.error)}</p>;
  if (state.rows.length > 0) return null;
  return <p className="hint">{state.isLoading ? 'Loading…' : empty}</p>;
}

const PAGE_SIZE = 20;

/** The first rows of a query, and a button that shows more. */
export function useList<Row>(query: Query<Row>) {
  const [size, setSize] = useState(PAGE_SIZE);
  const state = useRows(query, { size });
  const more = state.hasMore && (
    <button className="button quiet more" onClick={() => setSize(size + PAGE_SIZE)}>
      Show older ones
    </button>
  );
  return { state, more };
}
