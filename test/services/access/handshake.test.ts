import { expect } from 'chai';
import { encode } from '../../../src/kit/codec.ts';
import { localChannels } from '../../../src/services/access/channels/local.ts';
import type { Channel } from '../../../src/services/access/channels/channel.ts';
import { encodeFrame, parseClientFrame } from '../../../src/services/access/protocol/frames.ts';
import { rawKey, sign } from '../../../src/services/access/protocol/proof.ts';
import { ROOT_KEY, type Root } from '../../../src/services/access/gateway/records.ts';
import { Club } from './club.ts';
import { queryOf, RawClient } from './raw-client.ts';

describe("a gateway's handshake, against raw frames", () => {
  it('closes the link for a call before the proof, and for messages of the ring', () =>
    Club.run(async (club, post) => {
      const keys = await club.newKeys();
      const read = {
        type: 'call',
        id: 1,
        call: { type: 'count', collection: 'comments', query: queryOf({}) },
      };
      const [first, second] = [new RawClient(club, post, keys), new RawClient(club, post, keys)];
      first.send(read);
      await second.hello();
      second.send(read);
      const proved = await RawClient.open(club, post, 'admin');
      proved.send({ type: 'ring.join', ref: { peer: 'intruder' } });
      for (const raw of [first, second, proved]) {
        expect(await raw.bye()).to.equal('invalid-argument');
      }
      expect([first, second].flatMap(({ frames }) => frames.map(({ type }) => type))).to.deep.equal(
        ['bye', 'challenge', 'bye'],
      );
    }));

  it('refuses a proof that is replayed, relayed, reflected, or made for the other role or with another key', () =>
    Club.run(async (club, post) => {
      const { keys } = await club.admit('admin');
      const honest = new RawClient(club, post, keys);
      const recorded = await honest.proofFor(await honest.hello());
      honest.send(recorded);
      expect((await honest.next('welcome'))?.user.level).to.equal('admin');
      const stranger = await RawClient.open(club, post, 'visitor');
      const proofs: Record<string, (raw: RawClient) => Promise<object>> = {
        replayed: raw => raw.hello().then(() => recorded),
        relayed: async raw =>
          raw.proofFor({ ...(await raw.hello()), binding: 'the link to a relay' }),
        reflected: raw =>
          raw.hello().then(async () => ({
            ...recorded,
            signature: (await raw.next('challenge'))?.signature,
          })),
        role: async raw => raw.proofFor(await raw.hello(), 'gateway'),
        key: async raw => stranger.proofFor(await raw.hello()),
      };
      for (const [name, proofOf] of Object.entries(proofs)) {
        const raw = new RawClient(club, post, keys);
        raw.send(await proofOf(raw));
        expect(await raw.bye(), name).to.equal('invalid-proof');
      }
    }));

  it('takes the user only from the proof, and never sends its key', () =>
    Club.run(async (club, post) => {
      const admin = await RawClient.open(club, post, 'admin');
      const raw = await RawClient.open(club, post, 'visitor');
      const batch = {
        ...raw.batch('comments', 'insert', { id: 'a', who: admin.id, text: '' }),
        person: admin.id as never,
      };
      expect(await raw.decide(batch)).to.equal('denied');
      expect((await raw.call({ type: 'list', user: admin.id })).code).to.equal('denied');
      expect((await admin.call({ type: 'list' })).items).to.have.length(1);
      const { privateKey } = (await post.ring.get<Root>(ROOT_KEY)) as Root;
      expect(admin.received).not.to.contain(
        Buffer.from(privateKey.subarray(36, 68)).toString('latin1'),
      );
    }));
});

describe("a client's handshake", () => {
  const dialerOf = (dial: () => Channel) => async () => ({
    dial: async () => dial(),
    close: () => {},
  });

  it('sends nothing but its greeting to a gateway with another key', () =>
    Club.run(async (club, post) => {
      const forged = await club.newKeys();
      const { publicKey } = (await post.ring.get<Root>(ROOT_KEY)) as Root;
      for (const key of [await club.sim.external(rawKey(forged.publicKey)), publicKey.slice()]) {
        const heard = new Set<string | undefined>();
        const dial = (): Channel => {
          const { client, gateway } = localChannels();
          const onFrame = async (bytes: Uint8Array): Promise<void> => {
            const hello = parseClientFrame(bytes);
            heard.add(hello?.type);
            if (hello?.type !== 'hello') return;
            const nonce = new Uint8Array(32);
            const transcript = {
              address: club.address,
              deviceKey: hello.key,
              clientNonce: hello.nonce,
              gatewayNonce: nonce,
              binding: 'local',
            };
            const signature = await club.sim.external(
              sign(forged.privateKey, 'gateway', transcript),
            );
            gateway.send(encodeFrame({ type: 'challenge', key, nonce, signature }));
          };
          gateway.listen(
            bytes => void onFrame(bytes),
            () => {},
          );
          return client;
        };
        const { client } = await club.connect({ dialer: dialerOf(dial) });
        expect(client.error).to.include({ code: 'invalid-proof' });
        expect([...heard]).to.deep.equal(['hello']);
        await client.close();
      }
    }));

  it('notices a relay between itself and the true gateway', () =>
    Club.run(async (club, post) => {
      const dial = (): Channel =>
        Object.assign(club.dial(post), { binding: 'the link to a relay' });
      const { client } = await club.connect({ dialer: dialerOf(dial) });
      expect(client.error).to.include({ code: 'invalid-proof' });
    }));

  it('takes no welcome without a challenge', () =>
    Club.run(async club => {
      const dial = (): Channel => {
        const { client, gateway } = localChannels();
        const user = { id: 'a'.repeat(32), level: 'admin', isRemoved: false };
        gateway.listen(
          () =>
            gateway.send(
              encode({ type: 'welcome', user, version: 0, lineage: '', isContinuation: false }),
            ),
          () => {},
        );
        return client;
      };
      const { client } = await club.connect({ dialer: dialerOf(dial) });
      expect([client.status, client.user.level]).to.deep.equal(['offline', 'visitor']);
    }));
});
