import * as v from 'valibot';
import type { PeerId } from '../../core/kernel/machine.ts';
import { peerId } from '../../core/kernel/schema.ts';
import { tryStorage } from '../web-storage.ts';

/** A browser is in several lineages only until they merge. */
const LINEAGE_COUNT_MAX = 4;

const record = v.array(v.tuple([v.string(), peerId]));

/** The key in local storage of the peers that were last elected to hold this browser's cells. */
export function holdersKey(network: string): string {
  return `tabring:holders:${network}`;
}

/** By lineage. Empty if the record is missing or damaged: another peer may then be elected, and copies the data. */
export function readHolders(network: string): Map<string, PeerId> {
  const read = (): string => localStorage.getItem(holdersKey(network)) ?? '[]';
  return new Map(tryStorage(() => v.parse(record, JSON.parse(read()), { abortEarly: true })));
}

export function isNamedHolder(network: string, peer: PeerId): boolean {
  return [...readHolders(network).values()].includes(peer);
}

export function nameHolder(network: string, lineage: string, peer: PeerId): void {
  const known = readHolders(network);
  if (known.get(lineage) === peer) return;
  const others = [...known].filter(([of, holder]) => of !== lineage && holder !== peer);
  const latest = [...others, [lineage, peer]].slice(-LINEAGE_COUNT_MAX);
  tryStorage(() => localStorage.setItem(holdersKey(network), JSON.stringify(latest)));
}
