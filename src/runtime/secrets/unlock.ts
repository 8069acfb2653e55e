import { bytesToHex, hexToBytes } from '@noble/hashes/utils.js';
import * as v from 'valibot';
import { decode, encode } from '../../core/kernel/codec.ts';
import { parserOf } from '../../core/kernel/schema.ts';
import type { ClosedNetwork } from '../closed-network.ts';
import { asVisitor, isRefusal } from '../vault/own-connection.ts';
import { readAnew } from '../vault/log/follow-log.ts';
import { LogMemory } from '../vault/copy/log-memory.ts';
import { isUnusable } from '../vault/log/read-log.ts';
import { RecordCipher } from '../vault/log/record-cipher.ts';
import { EmptyShelf } from '../vault/copy/shelf.ts';
import type { VaultSite } from '../vault/vault-contract.ts';
import { failureOf } from '../vault/vault-errors.ts';
import { secretChanged, secretUnknown, standingOf, type KeyMemory } from './key-memory.ts';
import { idOf, nameOf } from './keys.ts';

const parseRoots = parserOf(v.array(v.instance(Uint8Array)));

export type Lock = Pick<VaultSite, 'environment'> & {
  readonly memory: KeyMemory;
  /** False for a tab without a disk, which leaves no trace. */
  readonly mayRemember: boolean;
};

/**
 * Decides whether a changed secret may open this browser's stores, and adds the earlier roots to its keys. Rejects with
 * `secret-changed`, `secret-unknown`, the failure of the server or of the disk, or as `givenUp` does.
 *
 * Invariant: only a list of roots that the secret's key has sealed unlocks it. The list must begin with the root of the
 * derived name, and contain the remembered key. Nothing is read from the stores or written to them before.
 */
export async function unlock(
  closed: ClosedNetwork,
  lock: Lock & { readonly connect: VaultSite['connect'] | null },
  givenUp: Promise<never>,
): Promise<ClosedNetwork> {
  const standing = standingOf(closed, lock.memory);
  if (standing === 'superseded') throw secretChanged();
  const sealed = standing === 'current' && lock.memory.remembered?.roots;
  const opened = sealed ? await cipherOf(closed, lock).openBlob(hexToBytes(sealed)) : null;
  const known = opened && parseRoots(decode(opened)?.value);
  if (known) return withRoots(closed, known);
  const { environment, connect } = lock;
  if (!connect) throw secretUnknown('its first use in a browser needs the option signaling');
  const roots = await readRoots(closed, { environment, connect }, givenUp);
  const first = roots[0];
  const last = roots.at(-1);
  if (!first || !last || nameOf(first) !== closed.network || idOf(last) !== closed.keyId) {
    throw secretUnknown("the vault does not show that it follows the network's first secret");
  }
  const unlocked = withRoots(closed, roots);
  await remember(unlocked, lock);
  return unlocked;
}

/** Hands the browser's stores over to these keys. Rejects unless they succeed the remembered one. */
export async function remember(closed: ClosedNetwork, lock: Lock): Promise<void> {
  const { memory, mayRemember } = lock;
  const { roots } = closed.vaultKeys;
  const sealed = await cipherOf(closed, lock).sealBlob(encode(roots));
  // Checked only now, because another tab may have gone on to a later key meanwhile.
  if (standingOf(closed, memory) === 'superseded') throw secretChanged();
  const ids = roots.map(idOf);
  const current = memory.remembered?.ids.at(-1);
  if (current && !ids.includes(current)) {
    throw secretUnknown(
      'the vault does not show that it follows the one that this browser has used',
    );
  }
  if (mayRemember) memory.remembered = { ids, roots: bytesToHex(sealed) };
}

export function withRoots(closed: ClosedNetwork, roots: readonly Uint8Array[]): ClosedNetwork {
  return { ...closed, vaultKeys: { ...closed.vaultKeys, roots } };
}

/** The roots in the server's log; none if it has no such log. */
async function readRoots(
  { network, vaultKeys: keys }: ClosedNetwork,
  ports: Pick<VaultSite, 'environment' | 'connect'>,
  givenUp: Promise<never>,
): Promise<readonly Uint8Array[]> {
  const memory = new LogMemory(ports, new EmptyShelf());
  const site = { ...ports, network, keys, memory, isWanted: false };
  try {
    const content = await asVisitor(site, givenUp, ask => readAnew(site, ask));
    return parseRoots(content?.get('log', 'roots')) ?? [];
  } catch (error) {
    if (isRefusal(error, 'wrong-token')) throw secretUnknown('the vault does not accept it');
    if (isUnusable(error)) throw secretUnknown("it does not open the vault's log");
    throw failureOf(error);
  }
}

function cipherOf({ network, vaultKeys }: ClosedNetwork, { environment }: Lock): RecordCipher {
  return new RecordCipher({ environment, network, keys: vaultKeys });
}
