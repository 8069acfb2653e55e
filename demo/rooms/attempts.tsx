import { useState } from 'react';
import { CodedError } from 'tabring';
import type { Client } from 'tabring/client';
import { outbox } from 'tabring/collections';
import { inWords } from '../frame/words.ts';
import { CLUB, newId, today } from './data.ts';
import type { SectionProps } from './parts.tsx';

type Props = SectionProps & { readonly client: Client };
type Attempt = { readonly title: string; readonly outcome?: string };

/** Calls that anyone could make from the browser's console. Nothing in this page stops them. */
function forbiddenCalls({ client, db, club, user }: Props): Record<string, () => Promise<unknown>> {
  const forged = { club, who: CLUB, at: new Date().toISOString(), text: 'Forged' };
  const allDay = {
    club,
    who: user.id,
    room: 'Hall',
    day: today(),
    from: 8,
    to: 22,
    title: 'Mine',
  } as const;
  return {
    'Take the Hall without the check for overlaps': () =>
      committed(client, id => db.bookings.insert({ ...allDay, id })),
    'Post under another name': () => committed(client, id => db.comments.insert({ ...forged, id })),
    'Post in a foreign club': () =>
      committed(client, id =>
        db.comments.insert({ ...forged, id, club: 'f'.repeat(24), who: user.id }),
      ),
    'Write into another person’s notes': () =>
      committed(client, id => db.notes.insert({ ...forged, id })),
    'Attach a photo by its hash alone': () =>
      committed(client, id =>
        db.comments.insert({ ...forged, id, who: user.id, photo: { id: 'f'.repeat(64), size: 1 } }),
      ),
    ...(user.level !== 'admin' && {
      'Become an admin': () => client.groups.setLevel(club, user.id, 'admin'),
    }),
  };
}

/** An offline collection resolves a write when it is on disk. The gateway's verdict arrives in the outbox. */
async function committed(client: Client, write: (id: string) => Promise<unknown>): Promise<void> {
  const id = newId();
  const box = outbox(client);
  await write(id);
  await box.flush();
  const rejected = box.state.rejected.find(({ args }) => (args as { id: string }).id === id);
  if (!rejected) return;
  await box.dismiss(rejected.id);
  throw rejected.error;
}

function outcomeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'Allowed',
    (error: unknown) =>
      error instanceof CodedError && error.code === 'denied'
        ? 'Refused by the gateway'
        : inWords(error),
  );
}

export function Attempts(props: Props) {
  const [attempts, setAttempts] = useState<readonly Attempt[]>([]);
  const start = ([title, call]: [string, () => Promise<unknown>]): Attempt => {
    const attempt = { title };
    void outcomeOf(call()).then(outcome =>
      setAttempts(all => all.map(each => (each === attempt ? { title, outcome } : each))),
    );
    return attempt;
  };
  return (
    <section className="panel" aria-label="Rules">
      <label className="switch">
        <input
          type="checkbox"
          role="switch"
          onChange={({ target }) =>
            setAttempts(target.checked ? Object.entries(forbiddenCalls(props)).map(start) : [])
          }
        />
        Ignore the rules
      </label>
      <p className="hint">Sends forbidden calls, as a modified page could.</p>
      <ul aria-live="polite" aria-busy={attempts.some(({ outcome }) => !outcome)}>
        {attempts.map(({ title, outcome }) => (
          <li key={title} className={outcome ? 'item' : 'item pending'}>
            <div>
              {title}{' '}
              <small className={outcome && 'outcome'}>
                {outcome ?? 'Waiting for the gateway…'}
              </small>
            </div>
          </li>
        ))}
      </ul>
    </section>
  );
}
