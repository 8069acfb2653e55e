import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { chmodSync, chownSync } from 'node:fs';
import { join } from 'node:path';
import { BLOCKS } from '../../project/documentation/pages.ts';
import { temporaryFolder } from '../../support/runner/built.ts';

export function blockOf(page: string, part: string): string {
  return BLOCKS.find(block => block.page === page && block.code.includes(part))!.code;
}

/** Replaces a part that must be there. */
export function replaced(text: string, part: string | RegExp, replacement: string): string {
  const result = text.replaceAll(part, replacement);
  assert.notEqual(result, text, `${part} is missing`);
  return result;
}

/** A folder with a certificate for 127.0.0.1. Only root and this group can read its key. */
export function folderFor(group: string): string {
  const folder = temporaryFolder();
  const flags =
    '-x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1';
  execFileSync(
    'openssl',
    ['req', ...flags.split(' '), '-keyout', 'privkey.pem', '-out', 'fullchain.pem'],
    { cwd: folder, stdio: 'ignore' },
  );
  chmodSync(folder, 0o755);
  chownSync(join(folder, 'privkey.pem'), 0, Number(execFileSync('id', ['-g', group])));
  chmodSync(join(folder, 'privkey.pem'), 0o640);
  return folder;
}
