import { isSameBytes, toHex } from '../../../src/core/kernel/bytes.ts';
import { DAMAGE_NOTICE } from '../../../src/runtime/vault/log/damage.ts';
import { previousTagOf, tagOf } from '../../../src/runtime/vault/log/record-cipher.ts';
import { damaged } from '../records.ts';
import { withSource } from './open-source.ts';
import { forEachVault, type Tally, type VaultImage, type VaultSummary } from './source.ts';

/** A sealed piece has a nonce, a tag, and whole units of content. */
const PIECE = { sealBytes: 28, unitBytes: 4_096 };

export function listVaults(place: string): Promise<VaultSummary[]> {
  return withSource(place, async source => {
    const summaries: (VaultSummary | null)[] = [];
    for (const id of await source.list()) summaries.push(await source.summaryOf(id));
    return summaries.filter(summary => summary !== null);
  });
}

export function tableOf(summaries: readonly VaultSummary[]): string {
  const lineOf = ([
    id = '',
    state = '',
    bytes = '',
    files = '',
    used = '',
  ]: readonly string[]): string =>
    `${id.padEnd(64)}  ${state.padEnd(7)}  ${bytes.padStart(11)}  ${files.padStart(11)}  ${used}`;
  const rows = summaries.map(({ id, state, bytes, fileBytes, lastUsed }) => {
    return [id, state, `${bytes}`, `${fileBytes}`, lastUsed.toISOString().replace(/\.\d+/, '')];
  });
  return [['ID', 'STATE', 'BYTES', 'FILE BYTES', 'LAST USE'], ...rows].map(lineOf).join('\n');
}

export function deleteVault(place: string, id: string): Promise<void> {
  return withSource(place, async source => {
    if (!(await source.list()).includes(id)) {
      throw new Error(`There is no vault with the id ${id}.`);
    }
    await source.delete(id);
  });
}

/** Verifies all that needs no key. Rejects if a vault is damaged, or if there is none. */
export function checkVaults(place: string): Promise<Tally> {
  return withSource(place, source =>
    forEachVault(source, 'have failed the check', async (id, image) => {
      checkSeals(image);
      let total = 0;
      for await (const [name, { length }] of source.piecesOf(id)) {
        const isWhole = length % PIECE.unitBytes === PIECE.sealBytes;
        if (!isWhole) throw damaged(`piece ${name} has ${length} bytes`);
        total += length;
      }
      return total;
    }),
  );
}

/** A record begins with the tag of the one before it, and a blob is named by its own tag. */
function checkSeals({ origin, records, blobs }: VaultImage): void {
  for (const [i, record] of records.entries()) {
    const previous = records[i - 1];
    if (!previous || isSameBytes(previousTagOf(record), tagOf(previous))) continue;
    throw damaged(`record ${(origin?.first ?? 1) + i} does not follow the one before it`);
  }
  if (blobs.has(DAMAGE_NOTICE)) throw damaged('a browser has found a damaged blob');
  for (const [name, bytes] of blobs) {
    if (toHex(tagOf(bytes)) !== name) throw damaged(`blob ${name} does not match its name`);
  }
}
