import type * as fileService from '../../../src/services/files/index.ts';
import type {} from '../tabs/pages/ring.ts';

/* A group that writes, compacts, uploads and changes its link. These functions run in pages. */

type Group = { count: number; fileIds: fileService.FileId[]; secrets: string[] };
export type InPage = Window & {
  files: typeof fileService;
  group: Group;
  work: (count: number) => Promise<void>;
};

/** Founds a group that has done each kind of work. Resolves with its vault's id. */
export async function found(signaling: string): Promise<string | undefined> {
  const page = window as unknown as InPage;
  const secret = window.Tabring.newSecret();
  const ring = await window.Tabring.join({ network: 'club', secret, vault: true, signaling });
  window.ring = ring;
  const files = await page.files.openFiles(ring);
  const group: Group = (page.group = { count: 0, fileIds: [], secrets: [secret] });
  page.work = async count => {
    for (let i = 0; i < count; i++) {
      const noise = crypto.getRandomValues(new Uint8Array(60_000));
      const hasFile = group.count % 7 === 0;
      const file = hasFile ? await files.add(new Blob(Array(5).fill(noise))) : null;
      await ring.transaction(async tx => {
        tx.put(`row ${group.count}`, true);
        tx.put(`sketch ${group.count % 5}`, noise); // The log is soon compacted.
        if (file) await files.in(tx).pin(file.id, 'club');
      });
      group.count += 1;
      if (file) await files.kept(file.id).then(() => group.fileIds.push(file.id));
      if (group.count % 11 === 0) group.secrets.push(await ring.changeSecret({ onSecret() {} }));
    }
  };
  await page.work(10);
  return ring.snapshot().vault?.id;
}

/** The backup has one of the links that the group has had since it began. */
export async function readBack({
  count,
  fileIds,
  secrets,
  signaling,
}: Group & { signaling: string }) {
  for (const secret of secrets) {
    const options = { network: 'club', secret, vault: true, mayFound: false, signaling };
    const ring = await window.Tabring.join(options).catch((error: { code: string }) => {
      if (error.code !== 'secret-changed') throw error;
    });
    if (!ring) continue;
    const files = await (window as unknown as InPage).files.openFiles(ring);
    const seen = { rows: 0, fileBytes: 0 };
    for (let i = 0; i < count; i++) seen.rows += Number((await ring.get(`row ${i}`)) === true);
    for (const id of fileIds) seen.fileBytes += (await files.blob(id)).size;
    return seen;
  }
  return null;
}
