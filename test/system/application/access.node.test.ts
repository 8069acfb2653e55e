import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { build } from 'vite';
import { blocksOf } from '../../project/documentation/pages.ts';
import { long } from '../../support/scale.ts';
import { Lab, NO_GRACE } from '../tabs/harness.ts';
import { Operator, Run } from '../tabs/operator.ts';
import { createProject } from './install-package.ts';

/*
 * Goal: the two guides to gateways and clients work as printed. Method: their blocks become the files of a project
 * outside the checkout, which has installed the packed package.
 */

const [db = '', rules = '', host = '', guest = '', day = ''] = blocksOf('docs/build/people.md');
const [peer = '', commands = '', client = '', script = '', signIn = ''] = blocksOf(
  'docs/build/people-servers.md',
);

const IN_TIME = { timeout: 120_000 };
const SETTINGS =
  'const { secret, signaling, address } = Object.fromEntries(new URLSearchParams(location.search));';

const project = createProject({
  'package.json': '{ "type": "module" }',
  'db.js': db,
  'rules.js': rules,
  'day.jsx': day,
  'host.html': `<script type="module">${SETTINGS.replace(', address', '')}
    ${host}
    link.search = new URLSearchParams({ address, signaling });
    document.body.append(link.href);</script>`,
  'index.html': `<button id="joinButton">Join</button><button id="bookButton">Book</button><p id="root"></p>
    <script type="module">${SETTINGS}
    ${guest}
    import { createElement } from 'react';
    import { createRoot } from 'react-dom/client';
    import { Day } from './day.jsx';
    client.on('userchange', () => document.body.append(client.user.level));
    createRoot(root).render(createElement(Day, { address, signaling, room: 'Hall', day: 'Monday' }));</script>`,
  'peer.js': peer,
  'client.js': client,
  'script.js': script,
  'sign-in.js': signIn,
  'observer.js': `import { client } from './client.js';
    import { openDb } from './db.js';
    openDb(client).notes.where({}).observe(rows => console.log('sees', rows.length));`,
  'accounts.js': `import assert from 'node:assert/strict';
    import { connect } from 'tabring/client';
    import { WebSocket } from 'ws';
    import { client } from './client.js';
    import { openDb } from './db.js';
    import { invitationFor } from './sign-in.js';
    const { CLUB_URL: url, CLUB_ADDRESS: address } = process.env;
    const devices = await Promise.all([1, 2, 3].map(async () => {
      const keys = await crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, false, ['sign']);
      return connect({ network: 'club', address, url, version: 1, keys, WebSocket });
    }));
    const [phone, laptop, other] = devices;
    const [first, second] = await Promise.all([invitationFor('account-1'), invitationFor('account-1')]);
    await phone.accept(second);
    await assert.rejects(laptop.accept(first), { code: 'invalid-invitation' });
    await laptop.accept(await invitationFor('account-1'));
    await other.accept(await invitationFor('account-2'));
    await openDb(phone).notes.insert({ id: 'private', who: phone.user.id, text: '' });
    await phone.people.removeDevice(phone.device);
    const counts = devices.map(each => openDb(each).notes.where({}).count().catch(error => error.code));
    console.log((await Promise.all(counts)).join());
    await Promise.all([client, ...devices].map(each => each.close()));`,
});

let lab: Lab;

before(async () => {
  const input = ['index.html', 'host.html'].map(name => join(project, name));
  const options = { minify: false, rolldownOptions: { input } };
  await build({ root: project, configFile: false, logLevel: 'error', build: options });
  lab = await Lab.start({ folder: join(project, 'dist'), ...NO_GRACE });
});
after(() => lab.close());

describe('a gateway in a tab', () => {
  it('admits a client by a link, and commits its booking', IN_TIME, async () => {
    const browser = await lab.launch();
    const trusted = await browser.openTab(`/host.html?secret=tab&signaling=${lab.signaling.url}`);
    const link = await trusted.page.getByText('#').innerText();
    const { page, errors } = await browser.openTab(link, await browser.newContext());
    await page.getByText('online: 0 booked').waitFor();
    await page.getByRole('button', { name: 'Join' }).click();
    await page.getByText('admin').waitFor();
    await page.getByRole('button', { name: 'Book' }).click();
    await page.getByText('online: 1 booked, 0 pending').waitFor();
    assert.deepEqual([...trusted.errors, ...errors], []);
    await browser.close();
  });
});

describe('a gateway in tabring-member', () => {
  const [bundle = '', start = ''] = commands.split('\n').map(line => line.replace(/^npx \S+ /, ''));
  let operator: Operator;
  let member: Run;
  let port = '0';

  function startMember(more = ''): void {
    member = operator.run(start.replace('peer/', `${project}/peer/`).replace('9001', port) + more);
  }

  function bundlePeer(): void {
    execFileSync(join(project, 'node_modules/esbuild/bin/esbuild'), bundle.split(' '), {
      cwd: project,
      stdio: 'pipe',
    });
  }

  function node(file: string): Run {
    const run = new Run([file], { cwd: project, secret: '', input: '' });
    operator.runs.push(run);
    return run;
  }

  before(async () => {
    bundlePeer();
    operator = new Operator(lab.signaling.url, 'the secret of the always-on peer');
    startMember();
    const said = async (pattern: RegExp): Promise<string> => (await member.said(pattern))[1] ?? '';
    port = await said(/clients: .*port (\d+)/);
    process.env['CLUB_URL'] = `ws://127.0.0.1:${port}`;
    process.env['CLUB_ADDRESS'] = await said(/address: (\w{40})/);
    process.env['CLUB_INVITATION'] = await said(/invitation: (\w{64})/);
  });
  after(() => operator.stopAll());

  it('lets scripts read, write and observe, also after its restart', IN_TIME, async () => {
    await node('script.js').ends(0, /^1 notes\n$/);
    delete process.env['CLUB_INVITATION'];
    const observer = node('observer.js');
    await observer.said(/sees 1/);
    await member.stop();
    startMember();
    await member.said(/address:/);
    await node('script.js').ends(0, /^2 notes\n$/);
    await observer.said(/sees 2/);
    assert.doesNotMatch(member.output, /invitation:|uncaught/);
  });

  it('lets a server admit the devices of its accounts', IN_TIME, async () => {
    await node('accounts.js').ends(0, /^denied,1,0\n$/);
  });

  long(it)('serves again after a restore, once the people are reviewed', IN_TIME, async () => {
    await operator.run('backup --network club --out club.tabring').ends(0, /0 files/);
    await member.stop();
    const restore = 'restore club.tabring --network club --data restored --replace --yes';
    await operator.run(restore).ends(0, /reviewed the people/);
    startMember(' --data restored');
    const [, time] = await member.said(/review: (\d+) .*admin/);
    await member.stop();
    writeFileSync(
      join(project, 'peer.js'),
      peer.replace('REVIEWED_AT = 0', `REVIEWED_AT = ${time}`),
    );
    bundlePeer();
    startMember(' --data restored');
    await member.said(/address:/);
    await node('script.js').ends(0, /^3 notes\n$/);
  });
});
