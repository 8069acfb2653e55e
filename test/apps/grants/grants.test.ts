import { expect } from 'chai';
import * as fc from 'fast-check';
import * as v from 'valibot';
import { collection } from '../../../src/services/collections/index.ts';
import { openGrants, type Grant, type Grants } from '../../../src/apps/grants/index.ts';
import { generateKeys } from '../../../src/apps/grants/keys.ts';
import { GrantClaims } from '../../../src/apps/grants/rules.ts';
import { Tokens } from '../../../src/apps/grants/tokens.ts';
import type { Tabring } from '../../../src/index.ts';
import type { Simulation } from '../../../src/simulation/index.ts';
import { bytesOf, isSame, sample, simulateFiles } from '../../services/files/world.ts';
import { codeOf, withTabs } from '../../services/queues/world.ts';
import { isLong } from '../../support/scale.ts';

const HOUR_MS = 3_600_000;

interface Person {
  readonly key: string;
  readonly grants: Grants;
  /** Signs without the checks of `issue`, as a modified page could. */
  readonly tokens: Tokens;
}

async function person(ring: Tabring): Promise<Person> {
  const keys = await ring.environment.external(generateKeys());
  const grants = await openGrants(ring, { keys });
  const tokens = await ring.environment.external(Tokens.create(ring.network, keys));
  return { key: grants.key, grants, tokens };
}

/** Ann owns the photos, and has granted Bob `read` and `write` for an hour. */
async function setUp(ring: Tabring, sim: Simulation) {
  const [ann, bob, cat] = [await person(ring), await person(ring), await person(ring)];
  const photos = `${ann.key}/photos`;
  const expires = ring.environment.wallMs() + HOUR_MS;
  const terms = { resource: photos, actions: ['read', 'write'], expires };
  const root = await ann.grants.issue({ ...terms, to: bob.key });
  const rows = collection(ring, 'tabring-grants', {
    row: v.object({ id: v.string(), to: v.string(), expires: v.number(), token: v.string() }),
  });
  const store = (id: string, token: string, to = cat.key) => rows.put({ id, to, expires, token });
  const claims = { sub: cat.key, resource: photos, actions: ['read'], exp: expires / 1_000 };
  return {
    ...{ ring, sim, ann, bob, cat, photos, terms, root, rows, store },
    async forge(signer: Tokens, changes: object): Promise<{ id: string; token: string }> {
      const signing = signer.sign('tabring-grant', { ...claims, parent: root.id, ...changes });
      const signed = await sim.external(signing);
      await store(signed.id, signed.token);
      return signed;
    },
    /** Asks a tab that has seen nothing before. */
    async verdict(key: string, action = 'read', resource = photos): Promise<string> {
      const decision = await (await person(ring)).grants.check(key, action, resource);
      return decision.status === 'denied' ? decision.reason : decision.status;
    },
  };
}

type World = Awaited<ReturnType<typeof setUp>>;

const scenario = (test: (world: World) => Promise<void>) => (): Promise<void> =>
  withTabs(1, async ([ring], sim) => test(await setUp(ring, sim)));

describe('grants', () => {
  it(
    'allow the owner, the receiver and a delegate, by whole segments',
    scenario(async ({ ann, bob, cat, photos, terms, root, verdict }) => {
      const narrow = { ...terms, resource: `${photos}/2027`, actions: ['read'] };
      const child = await bob.grants.issue({ ...narrow, to: cat.key, parent: root });
      const decision = await ann.grants.check(cat.key, 'read', `${photos}/2027/a.jpg`);
      expect(decision).to.deep.equal({ status: 'allowed', chain: [root, child] });
      expect(await cat.grants.list()).to.deep.equal([child]);
      expect(await verdict(ann.key, 'anything')).to.equal('allowed');
      expect(await verdict(bob.key, 'write', `${photos}/a`)).to.equal('allowed');
      expect(await verdict(bob.key, 'read', `${photos}2`)).to.equal('no-grant');
      expect(await verdict(cat.key, 'read', photos)).to.equal('no-grant');
      expect(await verdict(cat.key, 'write', narrow.resource)).to.equal('no-grant');
    }),
  );

  it(
    'deny a wider resource, action or time',
    scenario(async ({ ann, bob, cat, terms, root, rows, forge, verdict }) => {
      const wider = [{ resource: ann.key }, { actions: ['read', 'delete'] }];
      for (const change of [...wider, { expires: terms.expires + 1 }]) {
        const issuing = bob.grants.issue({ ...terms, to: cat.key, parent: root, ...change });
        expect(await codeOf(issuing)).to.equal('not-allowed');
      }
      for (const change of [...wider, { exp: terms.expires / 1_000 + 1 }]) {
        const { id } = await forge(bob.tokens, change);
        expect(await verdict(cat.key)).to.equal('widened');
        await rows.delete(id);
      }
      await forge(bob.tokens, {});
      expect(await verdict(cat.key)).to.equal('allowed');
    }),
  );

  it(
    'deny forged signatures, issuers, subjects and networks',
    scenario(async ({ sim, ring, ann, bob, cat, terms, root, rows, store, forge, verdict }) => {
      const isDenied = async (): Promise<void> => {
        expect(await verdict(cat.key)).to.equal('forged');
        await rows.where({ to: cat.key }, { scan: true }).delete();
      };
      for (const parent of [null, root.id, cat.key]) {
        await forge(cat.tokens, { parent });
        await isDenied();
      }
      const genuine = await forge(bob.tokens, { actions: ['write'] });
      const [header, , signature] = genuine.token.split('.');
      const [, payload] = (await forge(cat.tokens, {})).token.split('.');
      const none = Buffer.from('{"alg":"none","typ":"tabring-grant"}').toString('base64url');
      const bobs = (await rows.get(root.id))!.token;
      for (const token of [`${header}.${payload}.${signature}`, `${none}.${payload}.`, bobs]) {
        await store(genuine.id, token);
        await isDenied();
      }
      expect(await codeOf(cat.grants.issue({ ...terms, to: cat.key }))).to.equal('not-allowed');

      const keys = await sim.external(generateKeys());
      const elsewhere = await sim.external(Tokens.create(`${ring.network} 2`, keys));
      await forge(elsewhere, { resource: elsewhere.key, parent: null });
      expect(await verdict(cat.key, 'read', elsewhere.key)).to.equal('forged');
      expect(await verdict(bob.key, 'read', ann.key)).to.equal('no-grant');
    }),
  );

  it(
    'expire a minute late, and are pruned a day later',
    scenario(async ({ ring, sim, ann, cat, terms, verdict }) => {
      await ann.grants.issue({ ...terms, to: cat.key, expires: ring.environment.wallMs() + 1_000 });
      await sim.sleep(59_000);
      expect(await verdict(cat.key)).to.equal('allowed');
      await sim.sleep(3_000);
      expect(await verdict(cat.key)).to.equal('expired');
      expect(await ann.grants.prune()).to.equal(0);
      sim.setClockOffset(ring, 24 * HOUR_MS);
      expect(await ann.grants.prune(), 'by one clock alone').to.equal(0);
      await sim.join({ network: ring.network }, { clockOffsetMs: 24 * HOUR_MS });
      await sim.sleep(500);
      expect(await ann.grants.prune()).to.equal(1);
      expect(await verdict(cat.key)).to.equal('no-grant');
    }),
  );

  it(
    'do not expire by a clock that is ahead',
    scenario(async ({ ring, sim, bob, verdict }) => {
      for (let i = 0; i < 2; i++) await sim.join({ network: ring.network });
      await sim.sleep(500);
      sim.setClockOffset(ring, 24 * HOUR_MS);
      expect(await verdict(bob.key)).to.equal('allowed');
    }),
  );

  it(
    'are revoked with their delegations, only by an issuer of their chain',
    scenario(async ({ ring, sim, ann, bob, cat, terms, root, verdict }) => {
      const child = await bob.grants.issue({ ...terms, to: cat.key, parent: root.id });
      expect(await codeOf(cat.grants.revoke(child))).to.equal('not-allowed');
      expect(await codeOf(bob.grants.revoke(root))).to.equal('not-allowed');
      expect(await codeOf(ann.grants.revoke(cat.key))).to.equal('not-found');
      const foreign = await sim.external(bob.tokens.sign('tabring-revocation', { grant: root.id }));
      await ring.put(`tabring/grants/revoked/${root.id}`, foreign.token);
      expect(await verdict(bob.key)).to.equal('allowed');

      await ann.grants.revoke(child);
      expect([await verdict(bob.key), await verdict(cat.key)]).to.eql(['allowed', 'revoked']);
      await bob.grants.issue({ ...terms, to: cat.key, parent: root });
      expect(await verdict(cat.key)).to.equal('allowed');
      await ann.grants.revoke(root);
      expect([await verdict(bob.key), await verdict(cat.key)]).to.eql(['revoked', 'revoked']);
      const late = bob.grants.issue({ ...terms, to: cat.key, parent: root });
      expect(await codeOf(late)).to.equal('not-allowed');
    }),
  );

  it(
    'stay revoked in a tab that saw the revocation, after its record is deleted',
    scenario(async ({ ring, ann, bob, cat, photos, root }) => {
      const revoked = { status: 'denied', reason: 'revoked' };
      await ann.grants.revoke(root);
      expect(await cat.grants.check(bob.key, 'read', photos)).to.deep.equal(revoked);
      await ring.delete(`tabring/grants/revoked/${root.id}`);
      expect(await cat.grants.check(bob.key, 'read', photos)).to.deep.equal(revoked);
    }),
  );

  it(
    'form chains of at most 8',
    scenario(async ({ bob, cat, terms, root, forge, verdict }) => {
      let parent: Grant = root;
      for (let i = 2; i <= 8; i++) {
        parent = await bob.grants.issue({ ...terms, to: bob.key, parent });
      }
      const ninth = bob.grants.issue({ ...terms, to: cat.key, parent });
      expect(await codeOf(ninth)).to.equal('not-allowed');
      await forge(bob.tokens, { parent: parent.id });
      expect(await verdict(cat.key)).to.equal('too-deep');
    }),
  );

  it(
    'refuse bad arguments',
    scenario(async ({ ann, bob, photos, terms }) => {
      const changes: object[] = [
        ...['photos', `${photos}/../x`, `${photos}/`, 7].map(resource => ({ resource })),
        ...[[], 'read', ['']].map(actions => ({ actions })),
        ...[-1, NaN, 'tomorrow', new Date(NaN)].map(expires => ({ expires })),
        ...[{ to: 'bob' }, { parent: {} }],
      ];
      for (const change of changes) {
        const issuing = ann.grants.issue({ ...terms, to: bob.key, ...change });
        expect(await codeOf(issuing), JSON.stringify(change)).to.equal('invalid-argument');
      }
      const checking = ann.grants.check(bob.key, 'read', `${photos}/../secrets`);
      expect(await codeOf(checking)).to.equal('invalid-argument');
    }),
  );

  it(
    'accept a proof only for its own challenge',
    scenario(async ({ ring, ann, bob }) => {
      const challenge = { id: 'file', reader: ring.id, holder: ring.id, nonce: 'n' };
      const proof = await bob.grants.prove(challenge);
      expect(await ann.grants.identify(challenge, proof)).to.equal(bob.key);
      for (const field of Object.keys(challenge)) {
        expect(await ann.grants.identify({ ...challenge, [field]: 'x' }, proof)).to.equal(null);
      }
      const relayed = bob.grants.prove({ ...challenge, reader: 'x' as typeof ring.id });
      expect(await codeOf(relayed)).to.equal('invalid-argument');
    }),
  );

  it('answer `unknown` in a tab that is cut off', () =>
    withTabs(3, async ([ring], sim) => {
      const { cat, bob, photos } = await setUp(ring, sim);
      sim.partition([[ring.id]]);
      const decision = await cat.grants.check(bob.key, 'read', photos, { timeoutMs: 1_000 });
      expect(decision.status).to.equal('unknown');
    }));

  it('guard files: a holder serves a reader only while it has a grant', () =>
    simulateFiles(0, async ({ open }) => {
      const people: Person[] = [];
      const guardOf = (i: number) => people[i]!.grants.guard(id => `${people[0]!.key}/${id}`);
      const tab = (i: number) =>
        open({
          space: 0,
          authorize: request => guardOf(i).authorize(request),
          prove: challenge => guardOf(i).prove(challenge),
        });
      const [holder, reader] = [await tab(0), await tab(1)];
      const [ann, bob] = [await person(holder.ring), await person(reader.ring)];
      people.push(ann, bob);
      const add = async (seed: number) => (await holder.add(sample(9_000, seed))).id;
      const [first, second] = [await add(1), await add(2)];

      expect(await codeOf(bytesOf(reader.read(first)))).to.equal('denied');
      const expires = holder.ring.environment.wallMs() + HOUR_MS;
      const terms = { to: bob.key, resource: ann.key, actions: ['read'], expires };
      const grant = await ann.grants.issue(terms);
      expect(isSame(await bytesOf(reader.read(first)), sample(9_000, 1))).to.equal(true);
      await ann.grants.revoke(grant);
      expect(await codeOf(bytesOf(reader.read(second)))).to.equal('denied');
    }));

  it('verify no changed token under a new id (seeded)', async () => {
    const tokens = await Tokens.create('net', await generateKeys());
    const claims = { sub: tokens.key, resource: tokens.key, actions: ['a'], exp: 1, parent: null };
    const { id, token } = await tokens.sign('tabring-grant', claims);
    expect(await tokens.verify('tabring-proof', GrantClaims, token)).to.equal(null);
    const changed = fc
      .tuple(fc.nat(token.length), fc.nat(2), fc.string({ maxLength: 2 }))
      .map(([at, count, text]) => token.slice(0, at) + text + token.slice(at + count));
    const property = fc.property(fc.oneof(changed, fc.constant(`${token}==`)), async text => {
      expect((await tokens.verify('tabring-grant', GrantClaims, text))?.id ?? id).to.equal(id);
    });
    await fc.assert(property, { seed: 1, numRuns: isLong ? 2_000 : 50 });
  });
});
