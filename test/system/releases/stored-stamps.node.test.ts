import assert from 'node:assert/strict';
import { it } from 'node:test';
import { startSignalingProcess } from '../../../scripts/signaling-process.ts';
import { closedNetwork } from '../../../src/runtime/closed-network.ts';
import { readLog } from '../../../src/runtime/vault/log/read-log.ts';
import { NO_STAMP, stampedItems, stampsOf } from '../../../src/runtime/vault/log/stamps.ts';
import { connectorOf } from '../../../src/runtime/vault/page-socket.ts';
import { LogLab } from '../../runtime/vault/log-lab.ts';
import { builtSignaling, temporaryFolder } from '../../support/runner/built.ts';
import { restoreFolder, secretOf } from './stored.ts';

it('reads the stamps in the blocks of release 944252e0', async t => {
  const folder = temporaryFolder();
  restoreFolder('944252e0', folder);
  const script = await builtSignaling();
  const args = ['--vaults', folder];
  const server = await startSignalingProcess({ script, host: '127.0.0.1', port: 0, args });
  t.after(() => server.stop());

  const lab = new LogLab();
  const { network, vaultKeys: keys } = await closedNetwork('home', secretOf('944252e0'));
  const site = { ...lab.site(), network, keys, connect: connectorOf(server.url, network) };
  const { content } = (await readLog(site, await lab.connect(site)))!;

  const items = [...content.blocks.slots()].flatMap(slot => [
    ...stampedItems(content, slot).values(),
  ]);
  const stamps = items.filter(({ value }) => value).map(stampsOf);
  assert.ok(
    stamps.every(({ at }) => at !== NO_STAMP),
    'every value has a stamp',
  );
  assert.ok(
    stamps.some(({ at }) => Array.isArray(at)),
    'a stamp names a run of an earlier secret',
  );
  assert.ok(
    stamps.some(({ at, born }) => String(at) !== String(born)),
    'an edit keeps its birth',
  );
});
