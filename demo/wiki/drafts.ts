import { idOf } from './titles.ts';

/** A text that has not been saved yet, and the revision that it was made from. */
export interface Unsaved {
  readonly text: string;
  readonly base: number;
  /** The text of that revision, if it was still waiting in the outbox. */
  readonly from?: string | undefined;
  /** The shared session that has a copy of the text, also after this tab has left it. */
  readonly session?: string | undefined;
  /** The id of the rejected save whose text this continues. */
  readonly rejectedSave?: string | undefined;
}

/** Each network has an address of its own, and so texts of its own. */
function placeOf(title: string): string {
  return `tabring-wiki draft ${location.search} ${idOf(title)}`;
}

/** What was written in this tab and not saved: it survives another page, and loading this one again. */
export function readDraft(title: string): Unsaved | null {
  try {
    const draft: unknown = JSON.parse(sessionStorage.getItem(placeOf(title)) ?? 'null');
    return isUnsaved(draft) ? draft : null;
  } catch {
    return null; // Storage is refused.
  }
}

export function keepDraft(title: string, draft: Unsaved): void {
  try {
    sessionStorage.setItem(placeOf(title), JSON.stringify(draft));
  } catch {
    // Storage is refused or full: the text is in the page as long as that is open.
  }
}

export function forgetDraft(title: string): void {
  try {
    sessionStorage.removeItem(placeOf(title));
  } catch {
    // Storage is refused: there is nothing to forget.
  }
}

function isUnsaved(value: unknown): value is Unsaved {
  if (typeof value !== 'object' || value === null) return false;
  return (
    'text' in value &&
    typeof value.text === 'string' &&
    'base' in value &&
    typeof value.base === 'number' &&
    ['from', 'session', 'rejectedSave'].every(
      name => !(name in value) || typeof Reflect.get(value, name) === 'string',
    )
  );
}
