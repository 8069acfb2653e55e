import * as v from 'valibot';
import { randomHex } from '../../kit/bytes.ts';
import { LinksError } from './errors.ts';
import {
  isLeft,
  isSame,
  listSchema,
  merge,
  NO_TEXT,
  parseJson,
  ticketSchema,
  withoutLeft,
  type List,
} from './list.ts';
import type { Site } from './site.ts';

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

const deviceSchema = v.object({
  /** Names this browser until `forget`, or until its storage is cleared. */
  id: v.string(),
  list: listSchema,
  /** The groups of which this device may have data. One that was left elsewhere stays until its data is erased. */
  held: v.array(v.object({ id: v.string(), unsent: count, rejected: count })),
  pairing: v.nullable(
    v.object({
      code: v.string(),
      /** The devices that have the code, and its passkey. */
      holders: v.array(ticketSchema),
      /** Whether the list has changes that the personal vault lacks. */
      isBehind: v.boolean(),
    }),
  ),
  /** The codes that this device has had until they ended, the latest last. `isWanted` if its own `unpair` ended one. */
  ended: v.array(v.object({ code: v.string(), atMs: v.number(), isWanted: v.boolean() })),
});

export type Device = v.InferOutput<typeof deviceSchema>;

/**
 * What one browser stores, in one key of local storage. Local storage has no transactions, so two tabs can overwrite each
 * other. Each tab therefore merges the list that it last knew into what it reads, and writes the result back.
 */
export class DeviceStore {
  /** Why the last write has failed; null if it has not. The changes are then only in memory. */
  error: LinksError | null = null;
  readonly key: string;
  readonly #site: Site;
  readonly #onChange: (hasListChanged: boolean) => void;
  #known: Device;

  constructor(site: Site, network: string, onChange: (hasListChanged: boolean) => void) {
    this.key = `tabring/links/${network}`;
    this.#site = site;
    this.#onChange = onChange;
    this.#known = this.#newDevice();
  }

  /** As of the last `update`. */
  get device(): Device {
    return this.#known;
  }

  /** Reads the stored record, applies the change, and stores the result. Without a change, it only catches up. */
  update(change: (device: Device) => Partial<Device> = () => ({})): Device {
    const json = this.#readJson();
    const stored = json === null ? undefined : parseJson(deviceSchema, json);
    const before = this.#withKnown(stored);
    const next = tidied({ ...before, ...change(before) });

    const isNew = !isSame(withoutLeft(next.list), withoutLeft((stored ?? before).list));
    const hasListChanged = isNew && next.pairing === before.pairing;
    if (hasListChanged && next.pairing) next.pairing = { ...next.pairing, isBehind: true };

    this.#known = next;
    if (!isSame(next, stored)) this.#write(next);
    this.#onChange(hasListChanged);
    return next;
  }

  /** Like `update`, but throws `store-failed` unless the result is stored. */
  persist(change: (device: Device) => Partial<Device>): void {
    this.update(change);
    if (this.error) throw this.error;
  }

  /** Replaces the record by that of a new person. Throws `store-failed`. */
  clear(): void {
    this.persist(() => this.#newDevice());
  }

  #withKnown(stored: Device | undefined): Device {
    const known = this.#known;
    if (!stored) {
      // A record that had been stored is gone: the site's data was cleared, which this tab must not undo.
      return this.error ? known : this.#newDevice();
    }

    if (stored.id !== known.id) return stored;
    return { ...(this.error ? known : stored), list: merge(stored.list, known.list) };
  }

  #newDevice(): Device {
    const { environment } = this.#site;
    const ids = [{ id: randomHex(environment, 16), atMs: Math.max(0, environment.wallMs()) }];
    const list: List = { name: NO_TEXT, ids, entries: [] };
    return { id: randomHex(environment, 8), list, held: [], pairing: null, ended: [] };
  }

  #readJson(): string | null {
    try {
      return this.#site.storage.getItem(this.key);
    } catch {
      return null; // The write that follows fails too, and sets `error`.
    }
  }

  #write(device: Device): void {
    try {
      this.#site.storage.setItem(this.key, JSON.stringify(device));
      this.error = null;
    } catch (cause) {
      const text = 'this browser cannot store the list of groups: its storage is blocked or full';
      this.error ??= new LinksError('store-failed', text, { cause });
    }
  }
}

/** Holds each listed group, and drops the secrets of those that are neither listed nor held. */
function tidied(device: Device): Device {
  const held = [...device.held];
  for (const entry of device.list.entries) {
    const isNew = !isLeft(entry) && !held.some(({ id }) => id === entry.id);
    if (isNew) held.push({ id: entry.id, unsent: 0, rejected: 0 });
  }

  const heldIds = held.map(({ id }) => id);
  return { ...device, held, list: withoutLeft(device.list, heldIds) };
}
