import { isOwnName, reportOutsideWrite } from './outside-calls.ts';
import { isBytes } from '../../core/kernel/flaw.ts';
import { assert } from '../../core/kernel/machine.ts';
import type { Storable, Value } from '../../core/kernel/value.ts';
import type { PeerOp, PeerResult } from '../../core/peer/contract.ts';
import { elementKey, setKey } from '../../core/replication/content/set-key.ts';
import { checkKey, decodeValue, encodeValue } from '../arguments.ts';
import type { CallOptions } from '../options.ts';
import { trackWrite } from '../lifecycle/open-writes.ts';

/** A set of values within a transaction. */
export interface TransactionSet<T = Value> {
  /** Adds a value when the transaction commits. Throws TabringError `invalid-argument`. */
  add(value: T & Storable<T>): void;
  /** Removes a value, if it is in the set, when the transaction commits. */
  remove(value: T & Storable<T>): void;
  /** All values as of one moment, including this transaction's own changes. */
  values(): Promise<T[]>;
}

export interface SetPorts {
  read(op: PeerOp, options: CallOptions): Promise<PeerResult>;
  write(op: PeerOp, options: CallOptions): Promise<void>;
}

/**
 * A set of values that all peers can add to and remove from at the same time without conflicts; see `Tabring.set`.
 * Two values are the same if their content is, whatever the order of an object's members.
 */
export class RingSet<T = Value> {
  /** The name of the set. */
  readonly key: string;
  readonly #set: string;
  readonly #ports: SetPorts;

  constructor(key: string, ports: SetPorts) {
    this.key = checkKey(key);
    this.#set = setKey(this.key);
    this.#ports = ports;
  }

  /** Adds a value. Adding one that is already in the set is not an error. Rejects as `Tabring.put` does. */
  async add(value: T & Storable<T>, options: CallOptions = {}): Promise<void> {
    reportOutsideWrite('set.add', { instead: 'tx.set(name).add', options });
    const bytes = encodeElement(value);
    const key = elementKey(this.#set, bytes);
    await this.#write(key, bytes, options);
  }

  /** Removes a value. Removing one that is not in the set is not an error. Rejects as `Tabring.put` does. */
  async remove(value: T & Storable<T>, options: CallOptions = {}): Promise<void> {
    reportOutsideWrite('set.remove', { instead: 'tx.set(name).remove', options });
    const key = elementKey(this.#set, encodeElement(value));
    await this.#write(key, null, options);
  }

  #write(key: string, value: Uint8Array | null, options: CallOptions): Promise<void> {
    const written = this.#ports.write({ type: 'put', key, value }, options);
    return isOwnName(this.key) ? written : trackWrite(this.#ports, written);
  }

  /**
   * All values of the set, in no particular order. Reflects every change that completed before the call, and possibly
   * some concurrent ones; use a transaction for a snapshot. Rejects as `Tabring.get` does.
   */
  async values(options: CallOptions = {}): Promise<T[]> {
    const result = await this.#ports.read({ type: 'getSet', set: this.#set }, options);
    assert(result.type === 'elements', 'a read of a set is answered with its elements');
    return [...result.elements.values()].map(bytes => decodeValue(bytes) as T);
  }
}

/** Encodes a value such that equal content gives equal bytes. Throws `invalid-argument` for what cannot be stored. */
export function encodeElement(value: unknown): Uint8Array {
  encodeValue(value); // Only a valid value can be traversed safely.
  return encodeValue(sorted(value as Value));
}

/** The same value, with the members of its objects sorted by name. */
function sorted(value: Value): Value {
  if (value === null || typeof value !== 'object' || isBytes(value)) return value;
  if (Array.isArray(value)) return value.map(sorted);
  const members = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return Object.fromEntries(members.map(([name, member]) => [name, sorted(member)]));
}
