// The ways in which a link ends, under the conditions that could keep it alive.
import { expect } from 'chai';
import { publish } from '../../../src/services/views/index.ts';
import { backUp } from '../../../src/snapshots/index.ts';
import { codeOf, inHome, type Home } from '../../runtime/vault/home.ts';
import { bytesOf } from '../../snapshots/world.ts';
import { expectTitles, found, openClub, read, recordPuts, SETTLE_MS, textOf } from './club.ts';

describe('a withdrawal without room', () => {
  for (const isLost of [false, true]) {
    it(
      `ends the link for an open reader${isLost ? ', also if the server has lost the view' : ''}`,
      inHome(async home => {
        const { shown, secret } = await found(home);
        const view = await read(home, secret);
        await home.sim.sleep(SETTLE_MS);
        const { files } = home.sim.vault.log;
        files.bytesMax = 0;
        if (isLost) files.pieces.clear();

        await shown.withdraw();
        await home.sim.sleep(1_000);
        expect([view.state.error?.code, files.pieces.size]).to.eql(['withdrawn', 1]);
      }),
    );
  }

  it(
    'has only so many markers that free no room, and then rejects until there is room',
    inHome(async home => {
      const { shown, secret } = await found(home, { onError: () => {} });
      await home.sim.sleep(SETTLE_MS);
      const { files } = home.sim.vault.log;
      const [name = ''] = files.pieces.keys();
      files.bytesMax = 0;
      files.pieces.clear();
      for (let at = 0; at < 64; at++) {
        const prefix = name.slice(0, 16) + String(at).padStart(16, '0');
        files.pieces.set(prefix + 'f'.repeat(12).padEnd(32, '0'), new Uint8Array(1));
      }
      expect(await codeOf(shown.withdraw())).to.equal('store-full');

      files.bytesMax = 1e6;
      await home.sim.sleep(SETTLE_MS);
      expect(await codeOf(read(home, secret))).to.equal('withdrawn');
    }),
  );
});

describe('a withdrawal while the server is down', () => {
  async function withdrawInVain(home: Home) {
    const club = await found(home);
    home.sim.stopSignaling();
    await home.sim.sleep(2_000);
    expect(await codeOf(club.shown.withdraw())).to.equal('unreachable');
    home.sim.startSignaling();
    return club;
  }

  it(
    'is completed by its page, which publishes no later row',
    inHome(async home => {
      const { games, secret } = await withdrawInVain(home);
      const puts = recordPuts(home);
      await games.update('a', { title: 'Later' });
      await home.sim.sleep(SETTLE_MS);
      expect(await codeOf(read(home, secret))).to.equal('withdrawn');
      expect(await textOf(home, secret, puts)).not.to.include('Later');
    }),
  );

  it(
    'does not end the link that the page makes next',
    inHome(async home => {
      const { games, shown, secret } = await withdrawInVain(home);
      await games.update('a', { title: 'Later' });
      const next = await shown.link();
      await home.sim.sleep(60_000);
      expect(next).not.to.equal(secret);
      await expectTitles(home, await read(home, next), ['Later']);
    }),
  );
});

describe('a link whose keys a restored snapshot lacks', () => {
  async function orphan(home: Home) {
    const { ring, games, shown } = openClub(await home.open());
    const before = await bytesOf(backUp(ring));
    await games.insert({ id: 'a', title: 'Away' });
    const secret = await shown.link();
    const other = await publish(ring, 'other', () => ({})).link();
    const after = await bytesOf(backUp(ring));
    await home.night(ring);

    const club = openClub(await home.open({}, await home.restore(before)));
    return { ...club, secret, other, after };
  }

  it(
    'ends with `withdraw`, unlike that of another view',
    inHome(async home => {
      const { shown, secret, other } = await orphan(home);
      await shown.withdraw();
      expect(await codeOf(read(home, secret))).to.equal('withdrawn');
      expect((await read(home, other)).state).to.include({ status: 'online', isOutdated: false });
    }),
  );

  it(
    'is marked as outdated by the next visit, and goes on if its keys return',
    inHome(async home => {
      const { ring, secret, after } = await orphan(home);
      await home.sim.sleep(SETTLE_MS);
      const view = await read(home, secret);
      expect(view.state.isOutdated).to.equal(true);
      await home.night(ring);

      openClub(await home.open({}, await home.restore(after)));
      await expectTitles(home, view, ['Away']);
      expect(view.state.isOutdated).to.equal(false);
    }),
  );
});

describe('a link that an old folder has revived', () => {
  it(
    'ends when a member who knows nothing of the first withdrawal withdraws it',
    inHome(async home => {
      const { ring, shown, secret } = await found(home);
      await home.sim.sleep(SETTLE_MS);
      const folder = home.sim.vault.log.copy();
      await shown.withdraw();
      await home.night(ring);
      home.putBack(folder);
      await expectTitles(home, await read(home, secret), ['Away']);

      await openClub(await home.open()).shown.withdraw();
      expect(await codeOf(read(home, secret))).to.equal('withdrawn');
    }),
  );
});

describe('detachVault', () => {
  it(
    'ends all links, and the publisher comes to rest',
    inHome(async home => {
      const { ring, games, shown } = openClub(await home.open({ role: 'member' }));
      await games.insert({ id: 'a', title: 'Away' });
      const secret = await shown.link();
      const view = await read(home, secret);
      await ring.detachVault();
      await games.update('a', { title: 'Later' });
      await home.sim.sleep(30_000);

      expect([view.state.status, view.state.error?.code]).to.eql(['ended', 'vault-detached']);
      expect(shown.error).to.equal(null);
      await shown.withdraw();
      expect(await codeOf(shown.link())).to.equal('unsupported');
    }),
  );
});
