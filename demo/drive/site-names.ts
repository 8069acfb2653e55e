/* A site's name belongs to the folder that was published under it, so no other folder of that name replaces the site. */
import type { Drive } from 'tabring/drive';
import { openSites } from 'tabring/sites';

/** The names of sites, each with the id and the name of its folder. */
const KEY = 'drive/site-folders';

type Claims = readonly (readonly [name: string, folder: string])[];

/** The name of this folder's site: the one that it has already, else the first free one of `wanted`, `wanted 2`, … */
export async function claimName(
  drive: Drive,
  path: string,
  wanted: string,
  signal: AbortSignal,
): Promise<string> {
  // The root has no entry.
  const id = path === '' ? '' : (await drive.stat(path, { signal }))?.id;
  if (id === undefined) throw new Error(`the folder “${wanted}” is gone`);
  const folder = `${id}/${wanted}`;

  // A site may have been published without a claim, by another program or an earlier build.
  const published = await openSites(drive.files).list({ signal });

  return drive.files.ring.transaction(
    async tx => {
      const claims = ((await tx.get(KEY)) ?? []) as Claims;
      const own = claims.find(([, owner]) => owner === folder);
      if (own) return own[0];

      const taken = new Set([...published, ...claims.map(([name]) => name)]);
      let name = wanted;
      for (let number = 2; taken.has(name); number++) name = `${wanted} ${number}`;

      tx.put(KEY, [...claims, [name, folder]]);
      return name;
    },
    { signal },
  );
}

export function releaseName({ files }: Drive, name: string): Promise<void> {
  return files.ring.transaction(async tx => {
    const claims = ((await tx.get(KEY)) ?? []) as Claims;
    const others = claims.filter(([claimed]) => claimed !== name);
    tx.put(KEY, others);
  });
}
