import { useEffect, useState } from 'react';
import type { Client, User } from 'tabring/client';
import { useRows } from 'tabring/react';
import type { Db } from './data.ts';
import { TextField, useChanges } from './parts.tsx';

/** The club that this tab shows: the one that was chosen or joined last. Undefined if the user has none. */
export function useClub(
  { device }: Client,
  { groups }: User,
): [string | undefined, (id: string) => void] {
  const key = `rooms club ${device}`;
  const [chosen, choose] = useState(() => localStorage.getItem(key) ?? '');
  const [known, setKnown] = useState(groups);
  const ids = Object.keys(groups);
  if (known !== groups) {
    setKnown(groups);
    choose(ids.find(id => !(id in known)) ?? chosen);
  }
  useEffect(() => localStorage.setItem(key, chosen), [key, chosen]);
  return [ids.includes(chosen) ? chosen : ids[0], choose];
}

interface ClubsProps {
  readonly client: Client;
  readonly db: Db;
  readonly user: User;
  readonly club: string | undefined;
  readonly onChoose: (id: string) => void;
}

/** Chooses among the user's clubs, and founds another. */
export function Clubs({ client, db, user, club, onChoose }: ClubsProps) {
  const { rows } = useRows(db.clubs.where({}), { size: 100 });
  const { submit, problem } = useChanges();
  const found = async (name: string): Promise<void> => {
    const { id } = await client.groups.create();
    await db.clubs.insert({ id, name });
  };
  const clubs = Object.keys(user.groups)
    .map(id => ({ id, name: rows.find(row => row.id === id)?.name ?? `Club ${id.slice(0, 4)}` }))
    .sort((a, b) => a.name.localeCompare(b.name));
  return (
    <div className="clubs">
      {club === undefined ? (
        <p role="status">You are in no club. Ask one of its admins for an invitation.</p>
      ) : (
        <select aria-label="Club" value={club} onChange={({ target }) => onChoose(target.value)}>
          {clubs.map(({ id, name }) => (
            <option key={id} value={id}>
              {name}
            </option>
          ))}
        </select>
      )}
      {user.level !== 'visitor' && (
        <details>
          <summary>Another club</summary>
          <form onSubmit={submit(found)}>
            <TextField label="Name of the club" />
            <button className="button quiet">Create</button>
          </form>
        </details>
      )}
      {problem}
    </div>
  );
}
