import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SignalingProcess } from '../../../src/testing/signaling-process.ts';
import { builtSignaling } from '../../support/runner/built.ts';
import type { Tab } from '../tabs/harness.ts';
import { found, readBack, type InPage } from './club.ts';
import { Deployment } from './deployment.ts';
import { blockOf } from './documented.ts';

declare const violated: string[];

/** The flags of the guide's command, as a shell would split them. */
function documentedFlags(): string[] {
  const command = blockOf('docs/operate/security.md', '--header');
  const words = [...command.matchAll(/"([^"]*)"|[^\s\\]+/g)].map(([all, quoted]) => quoted ?? all);
  return words.slice(words.indexOf('tabring-signaling') + 1);
}

/** A new device that notes which directives its page violates, from the page's start on. */
function watchedDevice(deployment: Deployment, site: string): Promise<Tab> {
  return deployment.device(site, () => {
    Object.assign(window, { violated: [] });
    addEventListener('securitypolicyviolation', event => violated.push(event.effectiveDirective));
  });
}

describe("under the guide's policy for --site", () => {
  it('a group writes and attaches in its vault, and an inline script does not run', () =>
    Deployment.run(async deployment => {
      const server = await SignalingProcess.start({
        command: [await builtSignaling()],
        args: documentedFlags(),
        cwd: deployment.folder,
        host: '127.0.0.1',
        port: 0,
      });
      try {
        const site = new URL(server.url).origin;
        const ann = await watchedDevice(deployment, site);
        await ann.evaluate(found, '/signaling');
        const group = await ann.evaluate(() => (window as unknown as InPage).group);
        assert.deepEqual(await ann.evaluate(() => violated), []);
        await ann.close();

        const bob = await watchedDevice(deployment, site);
        const seen = await bob.evaluate(readBack, { ...group, signaling: '/signaling' });
        assert.deepEqual(seen, { rows: 10, fileBytes: 600_000 });
        assert.deepEqual(await bob.evaluate(() => violated), []);

        const blocked = await bob.evaluate(async () => {
          const script = document.createElement('script');
          script.textContent = 'document.title = "injected"';
          const reported = new Promise(done => addEventListener('securitypolicyviolation', done));
          document.head.append(script);
          if (document.title !== 'injected') await reported;
          return violated;
        });
        assert.deepEqual(blocked, ['script-src-elem']);
      } finally {
        await server.stop();
      }
    }));
});
