import type { ViewError } from '../../kit/errors.ts';
import { isOfReadLink } from './codes.ts';
import type { Device } from './device-store.ts';
import { idsOf, isLeft, secretsToTry, type Entry } from './list.ts';
import { PASSKEY } from './personal-vault.ts';
import type { Counts } from './site.ts';

/** A group in a person's list. */
export interface ListedGroup extends Counts {
  /** The same on all devices, and after a change of the secret. */
  readonly id: string;
  /** As last given to `add`, on any device. */
  readonly title: string;
  /** The secret to open it with. */
  readonly secret: string;
  /** Whether `secret` is that of a read link. */
  readonly isReadOnly: boolean;
  /** Whether the link has ended, and this person has no later one. */
  readonly hasEnded: boolean;
  /** Whether the person has left it on another device. It is listed here only because of its edits. */
  readonly isLeft: boolean;
}

/** What a list shows. Each change creates a new object. */
export interface LinksState {
  /** Sorted by title, with numbers in their order. */
  readonly groups: readonly ListedGroup[];
  /** The person's name; empty until `setName`. */
  readonly name: string;
  /** The person's id, which is the same on all paired devices. Nobody verifies it. Pairing can change it. */
  readonly id: string;
  /** All ids that the person has had, beginning with `id`. Use these to find the person's rows. */
  readonly ids: readonly string[];
  /** Whether this device has a pairing code, and so a personal vault. */
  readonly isPaired: boolean;
  /** Whether a passkey gives that code. */
  readonly hasPasskey: boolean;
  /** Whether its code has ended without an `unpair` on this device. It lasts until the next pairing, or for 30 days. */
  readonly hasLostPairing: boolean;
  /** Why the list is not stored, or why its last exchange with the other devices has failed; null otherwise. */
  readonly error: ViewError | null;
}

export function stateOf(device: Device, error: ViewError | null): LinksState {
  const { list, held, pairing, ended } = device;
  const groups = list.entries.flatMap(entry => {
    const counts = held.find(({ id }) => id === entry.id);
    return (counts && groupOf(entry, counts)) ?? [];
  });
  groups.sort((a, b) => a.title.localeCompare(b.title, undefined, { numeric: true }));

  const ids = idsOf(list);
  return {
    groups,
    name: list.name.text,
    id: ids[0] ?? '',
    ids,
    isPaired: pairing !== null,
    hasPasskey: pairing?.holders.some(({ id }) => id === PASSKEY) ?? false,
    hasLostPairing: pairing === null && ended.at(-1)?.isWanted === false,
    error,
  };
}

function groupOf(entry: Entry, { unsent, rejected }: Counts): ListedGroup | undefined {
  const [best] = secretsToTry(entry);
  if (!best || (isLeft(entry) && unsent + rejected === 0)) return undefined;

  return {
    id: entry.id,
    title: entry.title.text,
    secret: best.secret,
    isReadOnly: isOfReadLink(best.secret),
    hasEnded: best.stage === 'ended' || best.stage === 'refused',
    isLeft: isLeft(entry),
    unsent,
    rejected,
  };
}
