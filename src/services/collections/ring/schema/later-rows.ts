import { versionOf, type StoredRow } from '../../model/index-entry.ts';
import type { OperationContext } from '../operation-context.ts';

/** A row of a later version can arrive before the news of that version. This reads which fields it has kept. */
export async function hearOfVersion(
  { layout, validator }: OperationContext,
  row: StoredRow | undefined,
): Promise<void> {
  if (!row || versionOf(row) <= validator.version) return;
  const { latest } = await layout.schema(1);
  if ((latest?.version ?? 0) < versionOf(row)) await layout.readSchema();
}
