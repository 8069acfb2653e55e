import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { withLab } from '../../scripts/lab/lab.ts';
import type { YjsServer } from '../visits/yjs-server.ts';
import { TRIP_MS } from './line.ts';
import { Phone, type PhoneOptions } from './phone.ts';
import { startProxy } from './proxy.ts';
import { buildSite, type Sources } from './sites.ts';

export interface Stage {
  newPhone(options?: PhoneOptions): Promise<Phone>;
  /** Resolves when the page has, or could have, the server's answer to the edit of this item. */
  untilStored(phone: Phone, name: string): Promise<void>;
}

/** `--site` serves the files of both libraries. */
export async function onStage<T>(
  sources: Sources,
  yjs: YjsServer | null,
  play: (stage: Stage) => Promise<T>,
): Promise<T> {
  const root = mkdtempSync(join(tmpdir(), 'tabring-bench-'));
  try {
    const folder = await buildSite(root, sources);
    return await withLab({ folder, signaling: ['--site', folder] }, async lab => {
      const { port } = lab.signaling;
      const proxy = await startProxy(root, { requests: port, sockets: yjs?.port ?? port });
      const phones: Phone[] = [];
      const stage: Stage = {
        async newPhone(options) {
          const phone = await Phone.start(lab, proxy, options);
          phones.push(phone);
          return phone;
        },
        untilStored: ({ tab }, name) =>
          yjs?.untilStored(name).then(() => wait(TRIP_MS / 2)) ??
          tab.evaluate(() => window.flush?.()),
      };
      try {
        return await play(stage);
      } finally {
        for (const phone of phones) await phone.end();
        proxy.close();
      }
    });
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}
