import { expect } from 'chai';
import {
  exploreViews,
  type ViewDefect,
  type ViewExploreOptions,
} from './explorers/view-explorer.ts';
import * as defects from './view-defects.ts';
import { long, sample } from '../support/scale.ts';

const { VIEWS } = defects;

/** A write, and cells that learn. */
const DATA = { scenario: 'one', hasWriter: true, hasLearners: true } as const;
/** The same, where an owner copies the slot before its next view is chosen. */
const HEIR = { ...DATA, scenario: 'heir', goodbyeCount: 1 } as const;
const PEOPLE = { scenario: 'pair', degree: 4, goodbyeCount: 2 } as const;

/**
 * Goal: no order of messages, crashes and returns brings two views of one epoch, takes back a promise
 * or loses an acknowledged write. Method: all states of small worlds; and the same worlds with one
 * defect each, which must be found. `npm run sim -- --explore-views` goes through larger ones.
 */
describe('the explorer of view changes', function () {
  this.timeout(60_000);

  const worlds: [string, Partial<ViewExploreOptions>, { epochs: number; atLeast: number }][] = [
    [
      'two candidates for one of two cells, and a crash',
      { degree: 2, crashCount: 1, hasLearners: true },
      { epochs: 3, atLeast: 5_000 },
    ],
    ['a write while a cell moves', DATA, { epochs: 2, atLeast: 30_000 }],
    [
      'two candidates for two cells on top of a change that is not over, and a crash',
      { scenario: 'newcomer', crashCount: 1 },
      { epochs: 4, atLeast: 30_000 },
    ],
    [
      'a change that an owner finishes in the place of who began it',
      { scenario: 'one', hasLearners: true, lateCount: 1 },
      { epochs: 2, atLeast: 30_000 },
    ],
  ];
  for (const [name, options, { epochs, atLeast }] of sample(worlds)) {
    it(`finds nothing wrong in ${name}`, () => {
      const report = exploreViews({ ...VIEWS, ...options });
      expect(report.found).to.deep.equal([]);
      expect(report.isExhaustive, `all of ${report.states} states`).to.equal(true);
      expect(report.states).to.be.above(atLeast);
      expect(report.statesByEpoch.length, 'epochs that came to serve').to.be.at.least(epochs);
      expect(report.audited, 'steps taken by two ways').to.be.above(20);
      if (options.crashCount) expect(report.statesAfterCrash).to.be.above(0);
      if (options.hasWriter) expect(report.statesAcknowledged).to.be.above(0);
    });
  }

  // `view-explorer-half.test.ts` explores two owners with a goodbye, and `last-words.test.ts` scripts their rules.
  long(it)('finds nothing wrong where two go on without each other, one after the other', () => {
    const report = exploreViews({ ...VIEWS, scenario: 'pair', degree: 4, goodbyeCount: 1 });
    expect(report.found).to.deep.equal([]);
    expect(report.isExhaustive).to.equal(true);
    expect(report.statesByEpoch.length, 'epochs that came to serve').to.be.at.least(3);
  });

  it('finds nothing wrong in a write while an owner takes the cell of one that has left', () => {
    const report = exploreViews({ ...VIEWS, ...HEIR });
    expect(report.found).to.deep.equal([]);
    expect(report.isExhaustive).to.equal(true);
    expect(report.statesByEpoch.length, 'epochs that came to serve').to.equal(2);
  });

  it('repeats itself', () => {
    const options: ViewExploreOptions = { ...VIEWS, degree: 2, crashCount: 1 };
    expect(exploreViews(options)).to.deep.equal(exploreViews(options));
  });

  it('says so when it did not get through', () => {
    const report = exploreViews({ ...VIEWS, stateCountMax: 1_000 });
    expect(report.isExhaustive).to.equal(false);
    expect(report.found).to.deep.equal([]);
  });

  // What is taken back is noticed at once; where that is left out, what comes of it must be.
  const planted: [string, ViewDefect, Partial<ViewExploreOptions>, RegExp][] = [
    [
      'a promise that is not persisted',
      defects.PROMISE_NOT_WRITTEN,
      { crashCount: 1 },
      /^promise: owner-\d has taken back what it promised in epoch 1$/,
    ],
    [
      'answers that leave before they are durable',
      defects.HASTY,
      { crashCount: 1 },
      /^promise: owner-\d has taken back what it promised in epoch 1$/,
    ],
    [
      'an acceptance that is not persisted',
      defects.ACCEPTED_NOT_WRITTEN,
      { crashCount: 1 },
      /^promise: owner-\d has forgotten what it accepted in epoch 1$/,
    ],
    [
      'a proposer that ignores what was accepted',
      defects.ACCEPTED_IGNORED,
      {},
      /^view: epoch 2 is 2: candidate-1 .*, and 2: candidate-2 /,
    ],
    [
      'votes that count across epochs',
      defects.VOTES_ACROSS_EPOCHS,
      { unchecked: ['promise'] },
      /^view: epoch 2 is 2: /,
    ],
    [
      'a learning cell that answers a view change',
      defects.LEARNER_VOTES,
      { scenario: 'newcomer', unchecked: ['promise'] },
      /^view: epoch 3 is 3: /,
    ],
    [
      'a pull answered by a cell that has not left the epoch',
      defects.PULLED_WHILE_ACTIVE,
      { ...DATA, unchecked: ['promise'] },
      /^data: cells 0,1 of epoch 2 can be read without the acknowledged write$/,
    ],
    [
      'an early copy from a cell that is not frozen',
      defects.EARLY_WHILE_ACTIVE,
      HEIR,
      /^data: cells 0,1 of epoch 2 can be read without the acknowledged write$/,
    ],
    [
      'a cell that learns from a single source',
      defects.ONE_SOURCE,
      { ...DATA, timeoutCount: 1 },
      /^data: cells 0,1 of epoch 2 can be read without the acknowledged write$/,
    ],
    [
      'writes that count across epochs',
      defects.WRITES_ACROSS_EPOCHS,
      { ...DATA, timeoutCount: 1 },
      /^data: cells .* of epoch 2 can be read without the acknowledged write$/,
    ],
    [
      'a peer that goes on after its last words',
      { isTalkative: true },
      PEOPLE,
      /^view: epoch 2 is /,
    ],
    [
      'last words that reach the next run of a peer',
      { areWordsForAnyRun: true },
      PEOPLE,
      /^view: epoch 2 is /,
    ],
  ];
  // One defect for each kind of check: of promises, of views and of data.
  const usual = new Set([
    defects.PROMISE_NOT_WRITTEN,
    defects.ACCEPTED_IGNORED,
    defects.PULLED_WHILE_ACTIVE,
  ]);
  for (const [name, defect, options, text] of planted) {
    const declare = usual.has(defect) ? it : long(it);
    declare(`finds ${name}`, () => {
      const { found } = exploreViews({ ...VIEWS, ...options, defect });
      expect(found[0]?.text).to.match(text);
      expect(found[0]?.steps.length, 'steps that lead there').to.be.within(1, 30);
    });
  }
});
