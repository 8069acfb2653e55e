import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  openManaged,
  requestReports,
  runRealRejuvenation,
  setPolicy,
} from '../../../../bench/management/real-tabs.ts';
import { long } from '../../../support/scale.ts';
import { withBrowser, withLab } from '../harness.ts';

const PAGE = '/test/system/tabs/pages/built-in-loops.html';

describe('the built-in loops in real tabs', () => {
  long(it)('slow the heartbeat at rest, and refuse optional requests under load', () =>
    withBrowser({ profile: true }, async browser => {
      const tabs = await openManaged(browser, PAGE, 2);
      const [client, server] = [tabs[0]!, tabs[1]!];

      await setPolicy(client, { upkeep: { mode: 'on', restMs: 1_000 } });
      await server.waitFor(() => window.managed!.ring.configuration.heartbeatMs === 2_000);
      await setPolicy(client, {
        upkeep: { mode: 'off' },
        overload: { mode: 'on', optionalHandlers: ['report/1'] },
      });
      await server.waitFor(() => window.managed!.ring.configuration.heartbeatMs === 450);

      const stop = await requestReports(client, server);
      await server.waitFor(() => {
        const overload = window.managed!.manager.loops().find(({ name }) => name === 'overload');
        return overload?.journal.some(({ text }) => text.includes('serve 0 % of optional'));
      });
      const id = await server.evaluate(() => window.managed!.ring.id);
      const refusal = await client.evaluate(
        peer =>
          window
            .managed!.ring.request(peer, null, { handler: 'report/1' })
            .catch((error: { code: string }) => error.code),
        id,
      );
      assert.equal(refusal, 'busy');
      await stop();
    }),
  );

  long(it)('roll a new version through the ring without a failed call', () =>
    withLab({}, async lab => {
      const tabs = await openManaged(await lab.launch({ profile: true }), PAGE, 3);
      const { callCount, errors } = await runRealRejuvenation(tabs);
      assert.deepEqual(errors, []);
      assert.ok(callCount > 0);
    }),
  );
});
