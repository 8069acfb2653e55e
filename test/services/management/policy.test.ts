import { expect } from 'chai';
import * as fc from 'fast-check';
import { JOIN, until, withTabs } from '../../../bench/management/framework/tabs.ts';
import {
  manage,
  ManagementError,
  type PolicyPatch,
} from '../../../src/services/management/index.ts';
import { applyPatch, copyPatch } from '../../../src/services/management/policy/patch.ts';
import { POLICY_KEY } from '../../../src/services/management/policy/policy.ts';
import { Sections } from '../../../src/services/management/policy/sections.ts';
import { Knob, refusal, statusOf } from './knob.ts';

describe('the policy', () => {
  it('merges concurrent changes, and reaches every tab', () =>
    withTabs({ count: 3 }, async ({ simulation, managers }) => {
      const [a, b, c] = [managers[0], managers[1]!, managers[2]!];
      new Knob(() => 7).add(c);
      const seen: number[] = [];
      c.policy.observe(({ version }) => seen.push(version));
      await Promise.all([
        a.policy.update({ knob: { goal: { max: 30 } } }),
        b.policy.update({ knob: { mode: 'advise' } }),
      ]);
      await until(simulation, () => c.policy.version === 2);
      expect(statusOf(c)).to.deep.include({ mode: 'advise', goal: { min: 5, max: 30 } });
      await a.policy.update({ knob: { goal: null } });
      await until(simulation, () => c.policy.version === 3);
      expect(c.policy.value).to.deep.equal({ knob: { mode: 'advise' } });
      expect(seen).to.deep.equal([1, 2, 3]);
    }));

  it('refuses an invalid change with its path, and stores nothing of it', () =>
    withTabs(
      { count: 1, manage: () => ({ builtIns: true }) },
      async ({ managers: [{ policy }] }) => {
        await policy.update({ mine: { goal: { max: 1 } } });
        const cases: [unknown, string, string][] = [
          [{ balance: { spreadMax: 'wide' } }, 'balance.spreadMax', 'expected number, got "wide"'],
          [{ ok: {}, balance: { mode: 'auto' } }, 'balance.mode', '"on" | "advise" | "off"'],
          [{ mine: { goal: { min: 2 } } }, 'mine.goal', 'min must not exceed max'],
          [{ mine: { limits: { stepMax: 0 } } }, 'mine.limits.stepMax', '>0'],
          [{ mine: { when: new Date() } }, 'mine.when', 'must be null, a boolean'],
          [{ mine: { list: [1, Number.NaN] } }, 'mine.list.1', 'a finite number'],
          [JSON.parse('{"__proto__":{}}'), '__proto__', 'not a valid name'],
          [{ mine: 'off' }, 'mine', 'must be an object'],
          ['off', '', 'a policy must be a plain object'],
        ];
        for (const [patch, path, text] of cases) {
          const error = await refusal(() => policy.update(patch as PolicyPatch));
          expect(error).to.include({ code: 'invalid-policy', path });
          expect(error.message).to.contain(path).and.contain(text);
        }
        const large = await refusal(() => policy.update({ mine: { text: 'x'.repeat(40_000) } }));
        expect(large.code).to.equal('limit');
        expect(await policy.history()).to.have.length(1);
      },
    ));

  it('keeps its last 50 versions, and can return to one', () =>
    withTabs({ count: 1 }, async ({ managers: [{ policy, ring }] }) => {
      for (let n = 1; n <= 53; n++) await policy.update({ [`loop${n % 7}`]: { n } });
      const history = await policy.history();
      expect(history.map(({ version }) => version)).to.deep.equal(
        Array.from({ length: 50 }, (_, at) => 53 - at),
      );
      const restored = await policy.replace(history.at(-1)!.value);
      expect(restored).to.include({ version: 54, by: ring.id });
      expect(policy.value).to.have.keys('loop1', 'loop2', 'loop3', 'loop4');
    }));

  it('keeps what another release has stored, and its own last valid values', () =>
    withTabs({ count: 1 }, async ({ simulation, managers: [manager] }) => {
      const { policy, ring } = manager;
      new Knob(() => 7).add(manager);
      const first = await policy.update({ knob: { mode: 'advise' } });
      const value = { knob: { mode: 'learn' }, future: [1, 2], other: { depth: { of: 3 } } };
      await ring.put(POLICY_KEY, { ...first, version: 2, value });
      await until(simulation, () => policy.version === 2);
      expect(statusOf(manager).mode).to.equal('advise');
      await policy.update({ other: { mode: 'off' } });
      expect(policy.value).to.deep.equal({ ...value, other: { depth: { of: 3 }, mode: 'off' } });
      await ring.put(POLICY_KEY, 'garbage');
      await simulation.sleep(1_000);
      expect(policy.version).to.equal(3);
    }));

  it('holds in a new tab before its loops act, and wins over its defaults', () =>
    withTabs({ count: 2 }, async ({ simulation, managers }) => {
      await managers[0].policy.update({ knob: { mode: 'off' } });
      const ring = await simulation.join({ ...JOIN, role: 'guest' });
      const defaults = { knob: { mode: 'on', goal: { max: 12 } } } as const;
      const manager = manage(ring, { builtIns: false, defaults });
      const knob = new Knob();
      knob.add(manager, { everyMs: 10 });
      await simulation.sleep(2_000);
      expect(knob.sampleCount).to.equal(0);
      expect(statusOf(manager).goal).to.deep.equal({ min: 5, max: 12 });
    }));

  it('refuses invalid defaults, and leaves the tab ready for another manager', () =>
    withTabs({ count: 1 }, async ({ simulation }) => {
      const ring = await simulation.join(JOIN);
      const error = await refusal(() => manage(ring, { defaults: { balance: { spreadMax: 0 } } }));
      expect(error.path).to.equal('balance.spreadMax');
      expect(manage(ring).loops().length).to.be.at.least(9);
    }));

  it('is either refused by path or applied idempotently, for any input', async () => {
    const property = fc.property(fc.dictionary(fc.string(), fc.anything()), input => {
      try {
        const patch = copyPatch(input);
        const once = applyPatch({ a: { b: 1 } }, patch);
        expect(applyPatch(once, patch)).to.deep.equal(once);
        new Sections({}).check(once, Object.keys(patch));
      } catch (error) {
        if (!(error instanceof ManagementError) || error.path === null) throw error;
      }
    });
    await fc.assert(property, { seed: 1, numRuns: 200 });
  });
});
