import { expect } from 'chai';
import { codeOfBits } from '../../../src/services/links/codes.ts';
import type { PairQuestion } from '../../../src/services/links/index.ts';
import type { View } from '../../../src/services/views/index.ts';
import { ReadLinkError } from '../../../src/services/views/index.ts';
import { codeOf } from '../../support/errors.ts';
import { AGREE, Device, failure, groupOf, inWorld, Page, type World } from './world.ts';

const YEAR_MS = 365 * 86_400_000;

/** A laptop with one group, and a paired phone that has opened it. */
async function paired(world: World, phoneOffsetMs = 0) {
  const laptop = new Device(world);
  const phone = new Device(world, phoneOffsetMs);
  const secret = await laptop.links.create('Lisbon');
  await phone.pairWith(laptop);
  await phone.visit(secret, 'Lisbon');
  await laptop.links.sync();
  await world.settle();
  return { laptop, phone, secret, id: groupOf(secret) };
}

async function exchange(...devices: Device[]): Promise<void> {
  for (const device of devices) await device.links.sync();
}

/** Runs a story with a crash after 0, 1, 2… steps of `call`, until that call finishes. */
async function atEachStep(
  story: (world: World, crashIn: (device: Device, call: () => unknown) => Promise<void>) => unknown,
): Promise<void> {
  let stepCount = 0;
  for (; stepCount < 100; stepCount++) {
    let hasCrashed = false;
    await inWorld(async world => {
      await story(world, async (device, call) => {
        const { page } = device;
        page.stepsLeft = stepCount;
        await Promise.race([call(), page.crashed]);
        hasCrashed = page.isOver;
        device.reload();
      });
    });
    if (!hasCrashed) break;
  }
  expect(stepCount).to.be.within(5, 99);
}

describe("a person's list", () => {
  describe('of secrets', () => {
    it('takes nothing from a forged link, and ends no secret for another error', () =>
      inWorld(async world => {
        const { laptop, secret, id } = await paired(world);
        const before = laptop.links.state;

        expect(await codeOf(laptop.open(`${id}.forged`, 'Forged'))).to.equal('secret-unknown');
        expect(laptop.links.fail(`${id}.forged`, failure('secret-changed'))).to.equal(null);
        for (const code of [
          'timeout',
          'secret-unknown',
          'vault-deleted',
          'nobody-there',
        ] as const) {
          expect(laptop.links.fail(secret, failure(code))).to.equal(null);
        }
        expect(laptop.links.state).to.equal(before);
      }));

    it('shows that another member has changed the link, until one device opens the new one', () =>
      inWorld(async world => {
        const { laptop, phone, secret, id } = await paired(world, -YEAR_MS);
        const next = world.changeSecret(id);
        expect(await codeOf(laptop.open(secret, 'Lisbon'))).to.equal('secret-changed');
        expect(laptop.links.state.groups).to.have.nested.property('[0].hasEnded', true);

        await phone.visit(next, 'Lisbon');
        await exchange(phone, laptop);
        expect(laptop.links.state.groups[0]).to.include({ id, secret: next, hasEnded: false });
      }));

    it('finds the new link by itself if it hears of the change before that link has arrived', () =>
      inWorld(async world => {
        const { laptop, phone, secret, id } = await paired(world);
        await laptop.visit(secret, 'Lisbon', ring => laptop.links.change(ring));
        laptop.isOnline = false;
        expect(await codeOf(phone.open(secret, 'Lisbon'))).to.equal('secret-changed');
        await world.settle();

        laptop.isOnline = true;
        await world.sim.sleep(60_000);
        expect(phone.links.state.groups[0]).to.include({ secret: world.secretOf(id) });
      }));

    it('loses no link in a crash at any step of two changes', () =>
      atEachStep(async (world, crashIn) => {
        const { laptop, phone, secret, id } = await paired(world);
        for (let count = 0; count < 2; count++) {
          const ring = await laptop.open(secret, 'Lisbon');
          await crashIn(laptop, () => laptop.links.change(ring));
        }

        await world.settle();
        await exchange(phone);
        for (const device of [phone, laptop]) {
          await device.visit(secret, 'Lisbon');
          expect(device.links.state.groups[0]).to.include({ secret: world.secretOf(id) });
        }
      }));

    it('does not change a link that it cannot store', () =>
      inWorld(async world => {
        const { laptop, secret, id } = await paired(world);
        const ring = await laptop.open(secret, 'Lisbon');
        laptop.isFull = true;
        expect(await codeOf(laptop.links.change(ring))).to.equal('store-failed');
        expect(world.secretOf(id)).to.equal(secret);
        expect(laptop.links.state.error).to.include({ code: 'store-failed' });

        laptop.links.setName('Ann');
        laptop.isFull = false;
        laptop.page.show();
        laptop.reload();
        expect(laptop.links.state).to.include({ name: 'Ann', error: null });
      }));

    it('keeps a group that one tab lists while another overwrites the record', () =>
      inWorld(async world => {
        const laptop = new Device(world);
        const before = new Map(laptop.stored);
        await laptop.links.create('Lisbon');

        for (const [key, value] of before) laptop.stored.set(key, value);
        new Page(laptop).links.setName('Ann');
        await world.settle();
        laptop.reload();
        expect([laptop.titles, laptop.links.state.name]).to.eql([['Lisbon'], 'Ann']);
      }));

    it('erases a new group whose first rows cannot be written', () =>
      inWorld(async world => {
        const laptop = new Device(world);
        const creating = laptop.links.create('Lisbon', () => Promise.reject(failure('timeout')));
        expect(await codeOf(creating)).to.equal('timeout');
        expect([laptop.titles, laptop.data.size]).to.eql([[], 0]);
      }));

    it('has read links, which end when they are withdrawn', () =>
      inWorld(async world => {
        const { laptop, phone } = await paired(world);
        const secret = `tbr1v_${'a'.repeat(120)}`;
        laptop.links.add({ state: { status: 'online' } } as View, secret, 'Games');
        await exchange(laptop, phone);
        expect(phone.links.state.groups[0]).to.include({
          secret,
          isReadOnly: true,
          hasEnded: false,
        });

        phone.links.fail(secret, new ReadLinkError('withdrawn', ''));
        expect(phone.links.state.groups[0]).to.include({ hasEnded: true });
        await phone.links.leave(phone.links.state.groups[0]!.id);
        await exchange(phone, laptop);
        expect(laptop.storedText).not.to.contain(secret.slice(6, 30));
      }));

    it("takes an application's own list, which replaces nothing and brings back no left group", () =>
      inWorld(async world => {
        const { laptop, secret, id } = await paired(world);
        const left = await laptop.links.create('Faro');
        await laptop.links.leave(groupOf(left));
        const next = world.changeSecret(id);
        await laptop.visit(next, 'Lisbon');

        laptop.isOnline = false;
        const own = [secret, left, '__proto__'].map(each => ({ secret: each, title: 'Porto' }));
        await laptop.links.import(own);
        await laptop.links.import(own);
        const groups = laptop.links.state.groups.map(group => [group.title, group.secret]);
        expect(groups).to.eql([
          ['Lisbon', next],
          ['Porto', '__proto__'],
        ]);
      }));
  });

  describe('in pairing', () => {
    it('gets no personal vault unless the person asks for one', () =>
      inWorld(async world => {
        const laptop = new Device(world);
        const secret = await laptop.links.create('Lisbon');
        await laptop.visit(secret, 'Lisbon', ring => laptop.links.change(ring));
        await laptop.links.sync();
        await laptop.links.unpair();
        await world.settle();
        expect(laptop.personalJoinCount).to.equal(0);
      }));

    it("sends and stores nothing for a stranger's code unless the person agrees, even if it is empty", () =>
      inWorld(async world => {
        const code = await new Device(world).links.pairingCode();
        const phone = new Device(world);
        const before = phone.storedText;

        for (const answer of [false, undefined, 'no', Promise.resolve(false)]) {
          expect(await phone.links.pair(code, { confirm: () => answer as boolean })).to.equal(
            false,
          );
        }
        expect(await codeOf(phone.links.pair(code, {} as never))).to.equal('invalid-argument');
        await world.settle();
        expect([phone.personalJoinCount, phone.storedText]).to.eql([0, before]);
      }));

    it('joins both lists, and keeps both ids', () =>
      inWorld(async world => {
        const laptop = new Device(world);
        await laptop.links.create('Lisbon');
        laptop.links.setName('Ann');
        const phone = new Device(world);
        await phone.links.create('Porto');
        const ids = [laptop.links.state.id, phone.links.state.id];

        await phone.pairWith(laptop);
        await exchange(laptop);
        expect(phone.links.state).to.eql(laptop.links.state);
        expect(phone.links.state).to.deep.include({ id: ids[0], ids, name: 'Ann' });
        expect(phone.titles).to.eql(['Lisbon', 'Porto']);
      }));

    it('loses no link in a crash at any step of pairing', () =>
      atEachStep(async (world, crashIn) => {
        const laptop = new Device(world);
        const phone = new Device(world);
        await laptop.links.create('Lisbon');
        await phone.links.create('Porto');

        await crashIn(laptop, () => laptop.links.pairingCode());
        const code = await laptop.links.pairingCode();
        await crashIn(phone, () => phone.links.pair(code, AGREE));
        expect(phone.titles).to.include('Porto');

        if (!phone.links.state.isPaired) await phone.links.pair(code, AGREE);
        await exchange(phone, laptop);
        for (const { titles } of [phone, laptop]) expect(titles).to.eql(['Lisbon', 'Porto']);
      }));

    it('opens a group before it visits the personal vault', () =>
      inWorld(async world => {
        const { phone, secret } = await paired(world);
        const before = phone.personalJoinCount;
        phone.reload();
        await phone.open(secret, 'Lisbon');
        expect(phone.personalJoinCount).to.equal(before);

        await world.settle();
        expect(phone.personalJoinCount).to.equal(before + 1);
      }));

    it('mends a personal vault that is gone or damaged', () =>
      inWorld(async world => {
        const { laptop, phone } = await paired(world);
        const code = await laptop.links.pairingCode();
        const damage = (): void => world.vaults.forEach(vault => (vault.value = '{"list":7}'));

        for (const harm of [() => world.vaults.clear(), damage]) {
          harm();
          await exchange(phone);
          const tablet = new Device(world);
          await tablet.links.pair(code, AGREE);
          expect(tablet.titles).to.eql(['Lisbon']);
        }
      }));

    it('sends a change by itself when the server is back', () =>
      inWorld(async world => {
        const { laptop, phone } = await paired(world);
        laptop.isOnline = false;
        laptop.links.setName('Ann');
        await world.settle();
        expect(laptop.links.state.error).to.include({ code: 'signaling-unreachable' });

        laptop.isOnline = true;
        await world.sim.sleep(60_000);
        await exchange(phone);
        expect([phone.links.state.name, laptop.links.state.error]).to.eql(['Ann', null]);
      }));

    it('keeps later links from a lost phone after unpairing', () =>
      inWorld(async world => {
        const { laptop, phone, secret, id } = await paired(world);
        const code = await laptop.links.pairingCode();
        await phone.links.create('Porto');
        await world.settle();

        await laptop.links.unpair();
        expect(laptop.titles).to.eql(['Lisbon', 'Porto']);
        await laptop.visit(secret, 'Lisbon', ring => laptop.links.change(ring));
        expect(await laptop.links.pairingCode()).not.to.equal(code);

        await exchange(phone);
        expect(phone.links.state.isPaired).to.equal(false);
        expect(await codeOf(phone.links.pair(code, AGREE))).to.equal('not-found');
        expect(phone.storedText).not.to.contain(world.secretOf(id));
      }));

    it('stays unpaired if the server refuses the vault', () =>
      inWorld(async world => {
        world.refusesVaults = true;
        const { links } = new Device(world);
        expect(await codeOf(links.pairingCode())).to.equal('vault-refused');
        expect(links.state.isPaired).to.equal(false);
      }));
  });

  describe('with another code', () => {
    it('ends the former code for all its holders, and tells them', () =>
      inWorld(async world => {
        const { laptop, phone } = await paired(world);
        const former = await laptop.links.pairingCode();
        await laptop.pairWith(new Device(world));
        expect(laptop.links.state).to.include({ isPaired: true, hasLostPairing: false });
        expect(await codeOf(new Device(world).links.pair(former, AGREE))).to.equal('not-found');

        await phone.links.create('Porto');
        expect(await codeOf(phone.links.forget())).to.equal('only-copy');
        phone.reload();
        expect(phone.links.state).to.include({ isPaired: false, hasLostPairing: true });

        await phone.pairWith(laptop);
        expect(phone.links.state).to.include({ isPaired: true, hasLostPairing: false });
      }));

    it('says so beforehand, and ends nothing for its own code, a wrong one or an ended one', () =>
      inWorld(async world => {
        const { laptop, phone } = await paired(world);
        const own = await laptop.links.pairingCode();
        const tablet = new Device(world);
        const ended = await tablet.links.pairingCode();
        await tablet.links.unpair();

        const questions: PairQuestion[] = [];
        const confirm = (question: PairQuestion): boolean => questions.push(question) > 0;
        await phone.links.pair(own, { confirm });
        for (const code of [ended, codeOfBits(new Uint8Array(16))]) {
          expect(await codeOf(phone.links.pair(code, { confirm }))).to.equal('not-found');
        }
        expect(questions.map(({ endsCode }) => endsCode)).to.eql([false, true, true]);
        expect(await phone.links.pairingCode()).to.equal(own);
      }));

    it('ends no code that another tab has made while the question was open', () =>
      inWorld(async world => {
        const code = await new Device(world).links.pairingCode();
        const phone = new Device(world);
        const confirm = (): Promise<boolean> => new Page(phone).links.pairingCode().then(Boolean);
        expect(await codeOf(phone.links.pair(code, { confirm }))).to.equal('aborted');
        expect(world.deletedVaults.size).to.equal(0);
      }));

    /** The former vault has the only copy of a group. `harm` interrupts the pairing. */
    async function move(
      world: World,
      harm: (device: Device, call: () => Promise<unknown>) => Promise<void>,
    ): Promise<void> {
      const { laptop, phone } = await paired(world);
      const formerKey = laptop.vaultKey!;
      await phone.links.create('Porto');
      await phone.links.forget();
      const tablet = new Device(world);
      await tablet.links.create('Faro');
      const code = await tablet.links.pairingCode();

      await harm(laptop, () => laptop.links.pair(code, AGREE));
      expect(laptop.vaultKey === formerKey || world.deletedVaults.has(formerKey)).to.equal(true);
      expect(laptop.links.state.hasLostPairing).to.equal(!laptop.links.state.isPaired);

      await laptop.links.pair(code, AGREE);
      expect(laptop.titles).to.eql(['Faro', 'Lisbon', 'Porto']);
      expect([...world.deletedVaults]).to.eql([formerKey]);
    }

    it('leaves no former code alive, and loses no group, in a crash at any step', () =>
      atEachStep(move));

    it('does the same if any one request fails', async () => {
      const outcomes: unknown[] = [];
      while (outcomes.at(-1) !== 'paired') {
        await inWorld(world =>
          move(world, async (device, call) => {
            device.requestsLeft = outcomes.length;
            outcomes.push(await call().then(() => 'paired', String));
            device.requestsLeft = Infinity;
          }),
        );
      }
      expect(outcomes).to.have.length.above(8);
    });
  });

  describe('after unpairing', () => {
    it('tells the other devices, and no tab of this one', () =>
      inWorld(async world => {
        const { laptop, phone } = await paired(world);
        const unpairing = laptop.links.unpair();
        const otherTab = new Page(laptop);
        while (otherTab.links.state.isPaired) await otherTab.links.sync().catch(() => {});
        await unpairing;

        await exchange(phone);
        expect(laptop.links.state.hasLostPairing).to.equal(false);
        expect(phone.links.state.hasLostPairing).to.equal(true);
      }));

    for (const harm of ['restored', 'lost']) {
      it(`ends the code again if the server has ${harm} its vaults`, () =>
        inWorld(async world => {
          const { laptop, phone, secret, id } = await paired(world);
          const tablet = new Device(world);
          await tablet.pairWith(laptop);
          const code = await laptop.links.pairingCode();
          await world.settle();
          const restore = world.backUp();
          await laptop.links.unpair();
          await laptop.visit(secret, 'Lisbon', ring => laptop.links.change(ring));
          await world.settle();

          if (harm === 'restored') restore();
          else world.vaults.clear();
          expect(await codeOf(laptop.links.pair(code, AGREE))).to.equal('not-found');
          laptop.reload();
          await world.settle();

          expect([tablet, phone].map(({ links }) => links.state.isPaired)).to.eql([true, true]);
          await tablet.visit(world.secretOf(id), 'Lisbon');
          await exchange(tablet, phone);
          expect(phone.storedText).not.to.contain(world.secretOf(id));
        }));
    }

    it('looks at four ended codes, until it has found them ended after 30 days', () =>
      inWorld(async world => {
        const laptop = new Device(world);
        for (let count = 0; count < 6; count++) {
          await laptop.links.pairingCode();
          await laptop.links.unpair();
        }
        await world.settle();

        laptop.clockOffsetMs = YEAR_MS / 12;
        const joinCounts: number[] = [];
        for (const isOnline of [false, true, true]) {
          Object.assign(laptop, { isOnline, personalJoinCount: 0 });
          await laptop.links.sync();
          joinCounts.push(laptop.personalJoinCount);
        }
        expect(joinCounts).to.eql([4, 4, 0]);
      }));
  });

  describe('after leaving', () => {
    it('erases the group on the other device, whatever its clock says, also after a renaming there', () =>
      inWorld(async world => {
        const { laptop, phone, secret, id } = await paired(world, YEAR_MS);
        await laptop.links.leave(id);
        await phone.visit(secret, 'Lisboa');
        await exchange(laptop, phone);
        expect([phone.titles, phone.data.size]).to.eql([[], 0]);
        expect(phone.storedText).not.to.contain(secret);

        await laptop.visit(secret, 'Lisbon');
        await exchange(laptop, phone);
        expect(phone.titles).to.eql(['Lisbon']);
      }));

    it('shows the group where it has edits, even uncounted ones, and erases it once they are sent', () =>
      inWorld(async world => {
        const { laptop, phone, secret, id } = await paired(world);
        phone.setEdits(id, { unsent: 2 });
        expect(await codeOf(phone.links.leave(id))).to.equal('busy');
        phone.setEdits(id, { unsent: 3 });
        await laptop.links.leave(id);
        await exchange(laptop, phone);
        expect(phone.links.state.groups[0]).to.include({ secret, isLeft: true, unsent: 3 });

        await phone.visit(secret, 'Lisbon', async () => {
          phone.setEdits(id, { unsent: 0 });
          await exchange(phone);
          expect(phone.data.size, 'an open group stays').to.equal(1);
        });
        await world.settle();
        await exchange(laptop);
        expect([phone.titles, phone.data.size, laptop.titles]).to.eql([[], 0, []]);
      }));

    it('keeps a new link that the leaving device has not seen', () =>
      inWorld(async world => {
        const { laptop, phone, secret, id } = await paired(world, YEAR_MS);
        await laptop.visit(secret, 'Lisbon', ring => laptop.links.change(ring));
        await phone.links.leave(id);
        await exchange(phone, laptop);
        expect(laptop.links.state.groups[0]).to.include({ secret: world.secretOf(id) });
      }));

    it('erases data that an earlier secret opens', () =>
      inWorld(async world => {
        const { laptop, phone, secret, id } = await paired(world);
        await laptop.visit(secret, 'Lisbon', ring => laptop.links.change(ring));
        await exchange(laptop, phone);
        await phone.links.leave(id);
        expect(phone.data.size).to.equal(0);
      }));
  });

  describe('in a logout', () => {
    it('is kept while no other device has used the code', () =>
      inWorld(async world => {
        const laptop = new Device(world);
        await laptop.links.create('Lisbon');
        expect(await codeOf(laptop.links.forget())).to.equal('only-copy');
        await laptop.links.pairingCode();
        expect(await codeOf(laptop.links.forget())).to.equal('only-copy');
        expect(laptop.data.size).to.equal(1);

        await laptop.links.forget({ force: true });
        expect([laptop.titles, laptop.data.size]).to.eql([[], 0]);
      }));

    it('is kept while edits or changes of the list are unsent', () =>
      inWorld(async world => {
        const { phone, id } = await paired(world);
        await phone.links.create('Faro');
        phone.isOnline = false;
        expect(await codeOf(phone.links.forget())).to.equal('only-copy');

        phone.isOnline = true;
        phone.setEdits(id, { unsent: 1 });
        expect(await codeOf(phone.links.forget())).to.equal('busy');
        expect(phone.data.size).to.equal(2);
      }));

    it('is erased in all tabs of this device only, and the last device refuses', () =>
      inWorld(async world => {
        const { laptop, phone, secret } = await paired(world);
        const { id: person } = phone.links.state;
        const otherTab = new Page(phone);
        await phone.links.forget();
        await world.settle();

        expect(otherTab.links.state).to.deep.include({ groups: [], isPaired: false });
        expect(phone.data.size).to.equal(0);
        for (const trace of [secret, person, 'tbr1p_']) {
          expect(phone.storedText).not.to.contain(trace);
        }
        expect(await codeOf(laptop.links.forget())).to.equal('only-copy');
        expect(laptop.titles).to.eql(['Lisbon']);
      }));

    it('does not come back by an exchange that another tab has begun', async () => {
      for (let delayMs = 0; delayMs < 400; delayMs += 40) {
        await inWorld(async world => {
          const { phone, secret } = await paired(world);
          const syncing = codeOf(new Page(phone).links.sync());
          await world.sim.sleep(delayMs);
          await phone.links.forget({ force: true });
          await syncing;
          expect(phone.storedText).not.to.contain(secret);
        });
      }
    });
  });
});
