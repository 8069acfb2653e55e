import * as backups from '../../../../src/apps/backup/index.ts';
import { RingDrive } from '../../../../src/apps/drive/elements/index.ts';
import { drive, type Drive, type Folder } from '../../../../src/apps/drive/index.ts';
import { openFiles, type Files } from '../../../../src/services/files/index.ts';
import { openGrants, type Grants } from '../../../../src/apps/grants/index.ts';
import { Tabring, type JoinOptions } from '../../../../src/index.ts';

export interface Opened {
  readonly files: Files;
  readonly team: Drive;
  readonly grants: Grants;
  readonly backups: typeof backups;
  readonly openGrants: typeof openGrants;
  /** The resources of the files that need a grant, by id. */
  readonly guarded: Map<string, string>;
  /** The hash of each file of a folder, by path. A folder has `folder`. */
  hashesOf(folder: Folder): Promise<Record<string, string>>;
  /** Random bytes after a readable start. */
  blobOf(start: string, size: number): Blob;
}

declare global {
  interface Window {
    openDrive(options: JoinOptions & { space: number }): Promise<void>;
    opened: Opened;
  }
}

async function hashesOf(folder: Folder): Promise<Record<string, string>> {
  const hashes: [string, string][] = [];
  for await (const { path, data } of folder) {
    const bytes = data && (await new Response(data.stream()).arrayBuffer());
    const hash = bytes && new Uint32Array(await crypto.subtle.digest('SHA-256', bytes)).join();
    hashes.push([path, hash ?? 'folder']);
  }
  return Object.fromEntries(hashes);
}

function blobOf(start: string, size: number): Blob {
  const parts = Array.from({ length: Math.ceil(size / 65_536) }, () =>
    crypto.getRandomValues(new Uint8Array(Math.min(size, 65_536))),
  );
  return new Blob([start, ...parts]).slice(0, size);
}

window.openDrive = async ({ space, ...options }) => {
  const ring = await Tabring.join(options);
  const grants = await openGrants(ring);
  const guarded = new Map<string, string>();
  const guard = grants.guard(id => guarded.get(id) ?? null);
  const files = await openFiles(ring, { space, copies: 1, ...guard });
  const team = drive(files, 'team');
  document.body.append(Object.assign(new RingDrive(), { drive: team }));
  window.opened = { files, team, grants, backups, openGrants, guarded, hashesOf, blobOf };
};
