import { checkPlace, isDatabase } from '../vaults.ts';
import { FolderSource } from './folder-source.ts';
import { PgSource } from './pg-source.ts';
import { explain, type VaultSource } from './source.ts';

/** Opens a folder or a database for the duration of `use`. It creates nothing there. */
export async function withSource<Result>(
  place: string,
  use: (source: VaultSource) => Promise<Result>,
): Promise<Result> {
  checkPlace(place);
  const source = isDatabase(place) ? new PgSource(place) : new FolderSource(place);
  try {
    return await use(source);
  } catch (cause) {
    throw new Error(explain(cause), { cause });
  } finally {
    await source.close();
  }
}
