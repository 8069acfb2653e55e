import { expect } from 'chai';
import { Processors, type ProcessorOptions } from '../../src/simulation/world/processors.ts';
import { Timeline } from '../../src/simulation/world/timeline.ts';

/** Machines in virtual time. */
function machines(options: ProcessorOptions) {
  const time = new Timeline();
  return {
    processors: new Processors(options, time.after),
    run: () => time.run(1_000),
    /** A job that takes so long, and notes when it was over. */
    job: (costMs: number, ends: number[]) => () => ({ costMs, onEnd: () => ends.push(time.now()) }),
  };
}

describe('Processors', () => {
  it('have a page do one thing after the other, and as many pages at a time as there are cores', () => {
    const { processors, run, job } = machines({ coreCount: 2 });
    const ends: number[] = [];
    for (const number of [1, 1, 2, 3]) processors.submit(processors.page(number), job(10, ends));
    const busy = processors.page(4);
    processors.submit(busy, job(10, ends));
    processors.submit(busy, job(10, ends));
    run();
    expect(ends).to.deep.equal([10, 10, 20, 20, 30, 40]);
  });

  it('let those that wait take turns', () => {
    const { processors, run, job } = machines({ coreCount: 1 });
    const [a, b] = [processors.page(1), processors.page(2)];
    const ends: [number[], number[]] = [[], []];
    for (let i = 0; i < 3; i++) {
      processors.submit(a, job(1, ends[0]));
      processors.submit(b, job(1, ends[1]));
    }
    run();
    expect(ends).to.deep.equal([
      [1, 3, 5],
      [2, 4, 6],
    ]);
  });

  it('are those of one machine, with its store', () => {
    const { processors, run, job } = machines({ coreCount: 1, peersPerMachine: 2 });
    const ends: number[] = [];
    const pages = [1, 2, 3].map(number => processors.page(number));
    expect(pages.map(({ machine }) => machine)).to.deep.equal([0, 0, 1]);
    expect(processors.storeOf(pages[0]!)).to.equal(processors.storeOf(pages[1]!));
    processors.submit(processors.storeOf(pages[0]!), job(5, ends));
    for (const page of pages) processors.submit(page, job(5, ends));
    run();
    expect(ends).to.deep.equal([5, 5, 10, 15]);
  });

  it('are free at once of what has nothing to do any more', () => {
    const { processors, run, job } = machines({ coreCount: 1 });
    const ends: number[] = [];
    const page = processors.page(1);
    processors.submit(page, () => null);
    processors.submit(page, job(3, ends));
    run();
    expect(ends).to.deep.equal([3]);
  });
});
