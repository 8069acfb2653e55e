import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import httpServer from 'http-server';
import { chromium } from 'playwright';
import { testNetwork } from 'tabring/testing';

test('a note that is written offline arrives later', async t => {
  const { server } = httpServer.createServer({ root: '.' });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  const url = `http://127.0.0.1:${server.address().port}/`;
  const browser = await chromium.launch({ executablePath: process.env.CHROME_PATH });
  const net = await testNetwork({ browser });
  t.after(() => net.close().finally(() => browser.close()));

  const ann = await net.person({ name: 'Ann' });
  const annsPage = await ann.open(url);
  await net.settled(); // Ann has founded the network.
  const bob = await net.person({ name: 'Bob' });
  const bobsPage = await bob.open(url);
  await net.settled();

  await bob.offline();
  await bobsPage.getByLabel('Note').fill('Buy milk');
  await bobsPage.getByRole('button', { name: 'Add' }).click();
  await bobsPage.getByText('Buy milk').waitFor();
  await net.settled();
  assert.equal(await annsPage.getByRole('listitem').count(), 0);

  await bob.online();
  await net.settled();
  await annsPage.getByText('Buy milk').waitFor();
});
