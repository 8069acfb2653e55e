import {
  Fragment,
  useCallback,
  useEffect,
  useMemo,
  useRef,
  useState,
  useSyncExternalStore,
} from 'react';
import type { Client, Person } from 'tabring/client';
import type { RingPeople } from 'tabring/client/elements';
import { Presence, type PendingAction } from 'tabring/collections';
// oxlint-disable-next-line import/no-unassigned-import -- It defines the element.
import 'tabring/collections/elements';
import { peerName } from 'tabring/elements';
import { useOutbox, usePresence } from 'tabring/react';
import { Attempts } from './attempts.tsx';
import { Bookings } from './bookings.tsx';
import { Clubs, useClub } from './clubs.tsx';
import { Comments } from './comments.tsx';
import { openDb } from './data.ts';
import { asAnotherPerson, HostBar, LinkHint } from './guests.tsx';
import { Notes } from './notes.tsx';
import { Name, type SectionProps } from './parts.tsx';

interface ClubProps {
  readonly client: Client;
  /** The page that invitations lead to. */
  readonly link: string;
  readonly isHost?: boolean;
}

const VERBS: Readonly<Record<string, string>> = {
  'club.book': 'Book',
  'club.addPhoto': 'Add a photo',
  'bookings.delete': 'Delete a booking',
  'clubs.insert': 'Name a club',
  'comments.insert': 'Post',
  'comments.delete': 'Delete a comment',
  'notes.insert': 'Add the note',
  'notes.delete': 'Delete a note',
  'photos.delete': 'Delete a photo',
};

function describeAction({ name, args }: PendingAction): string {
  const { title, text = title } = args as { title?: string; text?: string };
  return `${VERBS[name] ?? name}${text === undefined ? '' : ` “${text}”`}`;
}

function describePerson({ id, label }: Person): string {
  return label.trim() ? `${peerName(id)} (${label})` : peerName(id);
}

function useField<T>(client: Client, type: Parameters<Client['on']>[0], read: () => T): T {
  return useSyncExternalStore(
    useCallback(listener => client.on(type, listener), [client, type]),
    read,
  );
}

/** The same page serves the host and the guests. */
export function Club({ client, link, isHost }: ClubProps) {
  const user = useField(client, 'userchange', () => client.user);
  const [club, choose] = useClub(client, user);
  const { id } = user;
  const level = user.groups[club ?? ''];
  const error = useField(client, 'statuschange', () => client.error);
  const isOutdated = useField(client, 'outdated', () => client.isOutdated);
  // Also after a removal, when the outbox still has to learn which changes were saved.
  const db = useMemo(() => (id === null ? null : openDb(client)), [client, id]);
  const { pending, rejected } = useOutbox(db && client);
  const isMember = db !== null && id !== null && club !== undefined && level !== undefined;
  return (
    <>
      {isHost && club && level === 'admin' && <HostBar client={client} club={club} link={link} />}
      <ring-invitation client={client} className={id === null || user.isRemoved ? 'panel' : ''}>
        <button
          slot="joined"
          className="button quiet"
          onClick={() => location.assign(asAnotherPerson(location.href))}
        >
          Use it as another person
        </button>
      </ring-invitation>
      {isOutdated && <p role="alert">There is a newer version. Reload the page.</p>}
      {error && !isHost && (
        <p className="advice">
          The host cannot be reached. This page connects by itself when the host has Rooms open.
          <small>Last attempt: {error.message}</small>
        </p>
      )}
      {db && !user.isRemoved && (
        <Clubs client={client} db={db} user={user} club={club} onChoose={choose} />
      )}
      {isMember && (
        <Member key={club} client={client} link={link} db={db} club={club} user={{ id, level }} />
      )}
      {!isMember && pending.length + rejected.length > 0 && (
        <ring-outbox client={client} describe={describeAction} />
      )}
    </>
  );
}

function Member({ client, link, ...section }: ClubProps & SectionProps) {
  const { club } = section;
  const { id, level } = section.user;
  const [hasDevices, showDevices] = useState(false);
  const present = usePresence(
    useMemo(() => new Presence(client, `club/${club}`, null), [client, club]),
  );
  const others = [...new Set(present.flatMap(({ user }) => (user && user !== id ? user : [])))];
  const people = useRef<RingPeople>(null);
  // A newcomer shows in the presence before the element reads its list again.
  useEffect(() => void people.current?.refresh(), [present.length]);
  return (
    <>
      <p className="who">
        You are <Name id={id} />, {level === 'admin' ? 'an' : 'a'} {level}.{' '}
        <span className="others">
          {others.map((other, at) => (
            <Fragment key={other}>
              {at === 0 ? 'Also here: ' : ', '}
              <Name id={other} />
            </Fragment>
          ))}
        </span>
      </p>
      <ring-outbox client={client} describe={describeAction} />
      <div className="columns">
        <div>
          <Bookings {...section} />
          <Comments {...section} />
        </div>
        <div>
          <section className="panel" aria-label="Members">
            <h2>Members</h2>
            <ring-people
              ref={people}
              client={client}
              group={club}
              link={link}
              describe={describePerson}
            />
            {(level === 'admin' || hasDevices) && <LinkHint />}
            <details
              className="devices"
              onToggle={({ currentTarget }) => showDevices(currentTarget.open)}
            >
              <summary>
                {client.user.level === 'admin' ? 'People and devices of all clubs' : 'Your devices'}
              </summary>
              {hasDevices && <ring-people client={client} link={link} describe={describePerson} />}
            </details>
          </section>
          <Notes {...section} />
          <Attempts {...section} client={client} />
        </div>
      </div>
    </>
  );
}
