import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';

const read = (path: string): string =>
  readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');

const SECTIONS: readonly { page?: string; heading: string; type: string; file: string }[] = [
  { heading: 'TabringError', type: 'TabringErrorCode', file: 'src/core/kernel/errors.ts' },
  {
    heading: 'CollectionError',
    type: 'CollectionErrorCode',
    file: 'src/services/collections/errors.ts',
  },
  { heading: 'Signaling server', type: 'RefusalCode', file: 'signaling/protocol.ts' },
  {
    page: 'docs/files.md',
    heading: 'Errors',
    type: 'FilesErrorCode',
    file: 'src/services/files/errors.ts',
  },
  {
    page: 'docs/sites.md',
    heading: 'Errors',
    type: 'SitesErrorCode',
    file: 'src/apps/sites/errors.ts',
  },
  {
    page: 'docs/cache.md',
    heading: 'Errors',
    type: 'CacheErrorCode',
    file: 'src/apps/cache/errors.ts',
  },
  {
    page: 'docs/offline.md',
    heading: 'Errors',
    type: 'OutboxErrorCode',
    file: 'src/services/collections/offline/errors.ts',
  },
  {
    page: 'docs/objects.md',
    heading: 'Errors',
    type: 'ObjectsErrorCode',
    file: 'src/services/objects/errors.ts',
  },
  {
    page: 'docs/queues.md',
    heading: 'Errors',
    type: 'QueueErrorCode',
    file: 'src/services/queues/errors.ts',
  },
  {
    page: 'docs/drive.md',
    heading: 'Errors',
    type: 'DriveErrorCode',
    file: 'src/apps/drive/errors.ts',
  },
  {
    page: 'docs/backup.md',
    heading: 'Errors',
    type: 'BackupErrorCode',
    file: 'src/apps/backup/errors.ts',
  },
  {
    page: 'docs/grants.md',
    heading: 'Errors',
    type: 'GrantErrorCode',
    file: 'src/apps/grants/errors.ts',
  },
  {
    page: 'docs/streams.md',
    heading: 'Errors',
    type: 'StreamErrorCode',
    file: 'src/services/streams/errors.ts',
  },
  {
    page: 'docs/management.md',
    heading: 'Errors',
    type: 'ManagementErrorCode',
    file: 'src/services/management/errors.ts',
  },
];

function codesIn(text: string | undefined, pattern: RegExp): string[] {
  return [...new Set(Array.from(text?.matchAll(pattern) ?? [], ([, code = '']) => code))].sort();
}

describe('the manual', () => {
  for (const { page = 'docs/errors.md', heading, type, file } of SECTIONS) {
    it(`has a row for every ${type}, and for no other code`, () => {
      const source = read(file).replaceAll(/\/\*[^]*?\*\//g, '');
      const union = new RegExp(`export type ${type} =([^;]+);`).exec(source)?.[1];
      const declared = codesIn(union, /'([^']+)'/g);
      assert.ok(declared.length > 0, `${file} declares no ${type}`);
      const sections = read(page).split(/^## /m);
      const section = sections.find(text => text.startsWith(`${heading}\n`));
      assert.deepEqual(codesIn(section, /^\| `([^`]+)`/gm), declared);
    });
  }
});
