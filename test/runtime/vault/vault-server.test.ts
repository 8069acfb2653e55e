// The server's side of one vault, on the log in memory: elections, staged generations and blobs.
import { expect } from 'chai';
import {
  BLOB_BYTES_MAX,
  BLOB_NAME_COUNT_MAX,
  LONE_RENEWAL_MS,
  type ServerFrame,
  type TabFrame,
} from '../../../src/runtime/vault/frames.ts';
import { VaultServer, type Attendee } from '../../../src/runtime/vault/server/vault-server.ts';
import { SimulatedLog } from '../../../src/simulation/world/simulated-vault.ts';

const recordOf = (fill: number): Uint8Array => new Uint8Array(40).fill(fill);
const tagOf = (fill: number): Uint8Array => recordOf(fill).slice(-16);
const nameOf = (number: number): string => number.toString(16).padStart(32, '0');

/** A server whose log has format 1 and the one record 1. */
function newVault() {
  const [log, clock] = [new SimulatedLog(), { nowMs: 0 }];
  log.records = [recordOf(1)];
  const server = new VaultServer(log, () => clock.nowMs);

  async function connect(hello: Partial<Attendee> = { format: 2 }) {
    const frames: ServerFrame[] = [];
    const attendee: Attendee = {
      token: new Uint8Array(32),
      isWanted: true,
      ...hello,
      send: frame => frames.push(frame),
    };
    const send = (frame: object) => server.receive(attendee, frame as TabFrame);
    const tab = {
      frames,
      get state() {
        return frames.findLast(frame => frame.type === 'state');
      },
      renew: (rank = 0) => send({ type: 'renew', rank, note: null }),
      claim: () => send({ type: 'claim' }),
      leave: () => server.remove(attendee),
      /** The answer, or the code of the refusal. */
      async ask(request: object) {
        await send({ id: 0, ...request });
        const answer = frames.findLast(frame => frame.type !== 'state')!;
        return answer.type === 'refused' ? answer.code : answer;
      },
      run: (request: object) => tab.ask({ term: tab.state!.term ?? 0, ...request }),
      async stage(fill: number) {
        await tab.run({ type: 'stage' });
        const record = recordOf(fill);
        await tab.run({ type: 'append', number: 1, record, isDurable: true, isStaged: true });
      },
    };
    server.add(attendee);
    await tab.renew();
    return tab;
  }
  return { log, clock, connect };
}

describe('VaultServer', () => {
  describe('asked to open the log', () => {
    it('adds the records from the nearest number that it has, up to the size', async () => {
      const { log, connect } = newVault();
      Object.assign(log, { first: 5, records: [5, 6, 7].map(recordOf) });
      const ann = await connect();
      const open = (more: object) => ann.run({ type: 'open', ...more });

      expect(await open({})).to.deep.include({ first: 5, last: 7, records: [] });
      expect(await open({ from: 6 })).to.deep.include({ from: 6, records: [6, 7].map(recordOf) });
      expect(await open({ from: 9 })).to.deep.include({ from: 7, records: [recordOf(7)] });
      expect(await open({ from: 0, bytesMax: 1 })).to.deep.include({
        from: 5,
        records: [recordOf(5)],
      });

      log.records = [];
      expect(await open({ from: 6 })).to.deep.include({ last: 0, records: [] });
    });

    it('serves an early request only to the runner, and names its term', async () => {
      const { connect } = newVault();
      const [ann, bob] = [await connect(), await connect()];
      const early = { type: 'open', term: 0, isEarly: true, from: 0 };
      expect(await ann.ask(early)).to.deep.include({ term: 1, records: [recordOf(1)] });
      expect(await bob.ask(early)).to.equal('superseded');

      await bob.claim();
      expect(await ann.ask(early)).to.equal('superseded');
      expect(await bob.ask(early)).to.include({ term: 2 });
    });
  });

  describe('with a staged generation', () => {
    it('serves the old log until the commit, and then the new one with its blobs', async () => {
      const { log, connect } = newVault();
      const ann = await connect();
      await ann.stage(2);
      await ann.ask({ type: 'putBlob', name: nameOf(1), bytes: recordOf(7), isStaged: true });
      expect([log.records, log.blobs.size]).to.eql([[recordOf(1)], 0]);
      expect(await ann.run({ type: 'commit', replaces: tagOf(1) })).to.include({ last: 1 });
      expect([log.records, [...log.blobs.keys()]]).to.eql([[recordOf(2)], [nameOf(1)]]);
    });

    it('adds to the new log what was sent for the staged one before the commit was answered', async () => {
      const { log, connect } = newVault();
      const ann = await connect();
      await ann.stage(2);
      await ann.run({ type: 'commit', replaces: tagOf(1) });
      await ann.run({ type: 'append', number: 2, record: recordOf(3), isStaged: true });
      expect(log.records).to.eql([recordOf(2), recordOf(3)]);
    });

    for (const [what, replaces] of [
      ['another last record', tagOf(9)],
      ['no log', null],
    ] as const) {
      it(`keeps the old log if the commit expects ${what}`, async () => {
        const { log, connect } = newVault();
        const ann = await connect();
        await ann.stage(2);
        expect(await ann.run({ type: 'commit', replaces })).to.equal('changed');
        expect(log.records).to.eql([recordOf(1)]);
      });
    }

    it('refuses to commit one without a record', async () => {
      const ann = await newVault().connect();
      await ann.run({ type: 'stage' });
      expect(await ann.run({ type: 'commit', replaces: tagOf(1) })).to.equal('malformed');
    });

    it('does not let the next runner commit it', async () => {
      const { connect } = newVault();
      const [ann, bob] = [await connect(), await connect()];
      await ann.stage(2);
      ann.leave();
      expect(await bob.run({ type: 'commit', replaces: tagOf(1) })).to.equal('malformed');
    });

    it('keeps the term of a silent runner for longer, but not for good', async () => {
      const { clock, connect } = newVault();
      const [ann, bob] = [await connect(), await connect()];
      await ann.stage(2);
      clock.nowMs += 7_000;
      await bob.renew();
      expect(bob.state?.term).to.equal(null);
      clock.nowMs += 1_000;
      await bob.renew();
      expect(bob.state?.term).to.be.a('number');
    });

    it('ignores a claim while it grows, and not when it has stalled', async () => {
      const { clock, connect } = newVault();
      const [ann, bob] = [await connect(), await connect()];
      await ann.stage(2);
      await bob.claim();
      expect(bob.state?.term).to.equal(null);
      clock.nowMs += 61_000;
      await bob.claim();
      expect(bob.state?.term).to.be.a('number');
    });
  });

  describe('with blobs', () => {
    it('answers with the first of the requested ones, and null for a missing one', async () => {
      const { log, connect } = newVault();
      const large = new Uint8Array(BLOB_BYTES_MAX);
      log.blobs.set(nameOf(2), large).set(nameOf(3), large);
      const transfer = await connect({ format: 2, isTransfer: true });
      const answer = await transfer.ask({ type: 'getBlobs', names: [1, 2, 3].map(nameOf) });
      expect(answer).to.deep.include({ blobs: [null, large] });
    });

    it('lists them in pages', async () => {
      const { log, connect } = newVault();
      for (let i = BLOB_NAME_COUNT_MAX; i >= 0; i--) log.blobs.set(nameOf(i), recordOf(1));
      const ann = await connect();
      const first = Array.from({ length: BLOB_NAME_COUNT_MAX }, (_, i) => nameOf(i));
      expect(await ann.ask({ type: 'listBlobs', after: '' })).to.deep.include({ names: first });
      const rest = await ann.ask({ type: 'listBlobs', after: first.at(-1) });
      expect(rest).to.deep.include({ names: [nameOf(BLOB_NAME_COUNT_MAX)] });
    });

    it('lets only the runner delete one', async () => {
      const { log, connect } = newVault();
      log.blobs.set(nameOf(1), recordOf(1));
      const [ann, bob] = [await connect(), await connect()];
      const request = { type: 'deleteBlobs', names: [nameOf(1)], term: ann.state?.term };
      expect(await bob.ask(request)).to.equal('superseded');
      await ann.ask(request);
      expect(log.blobs.size).to.equal(0);
    });

    it('never elects a connection for transfers', async () => {
      const transfer = await newVault().connect({ format: 2, isTransfer: true });
      await transfer.claim();
      expect(transfer.state?.term).to.equal(null);
    });
  });

  it('refuses a confirmation during which another term has begun', async () => {
    const { log, connect } = newVault();
    const [ann, bob] = [await connect(), await connect()];
    log.confirm = () => bob.claim();
    expect(await ann.run({ type: 'confirm' })).to.equal('superseded');
  });

  for (const hello of [{}, { format: 1 }, { isTransfer: true }]) {
    it(`asks a tab with the hello ${JSON.stringify(hello)} to reload, and does not serve it`, async () => {
      const { log, connect } = newVault();
      const old = await connect(hello);
      await old.claim();
      await old.ask({ type: 'replace', term: 1, record: recordOf(2) });

      const message = 'a later release of tabring has written the vault: reload this page';
      expect(old.frames).to.eql([{ type: 'refused', id: null, code: 'no-vaults', message }]);
      expect(log.records).to.eql([recordOf(1)]);
    });
  }

  describe('with a lone runner', () => {
    async function newcomerAfter(silentMs: number) {
      const { clock, connect } = newVault();
      const ann = await connect();
      expect(ann.state?.isAlone).to.equal(true);
      clock.nowMs += silentMs;
      return { clock, ann, bob: await connect() };
    }

    it('tells it of a newcomer, and keeps it if it answers', async () => {
      const { clock, ann, bob } = await newcomerAfter(LONE_RENEWAL_MS - 1);
      expect(ann.state?.isAlone).to.equal(false);
      for (let second = 1; second <= 5; second++) {
        clock.nowMs += 1_000;
        await bob.renew(1);
        await ann.renew();
      }
      expect(ann.state?.term).to.equal(1);
    });

    it('replaces it after two seconds if it does not', async () => {
      const { clock, bob } = await newcomerAfter(LONE_RENEWAL_MS - 1);
      clock.nowMs += 2_000;
      await bob.renew();
      expect(bob.state?.term).to.equal(2);
    });

    it('replaces it at once if it has missed a renewal', async () => {
      const { bob } = await newcomerAfter(LONE_RENEWAL_MS + 4_000);
      expect(bob.state?.term).to.equal(2);
    });
  });
});
