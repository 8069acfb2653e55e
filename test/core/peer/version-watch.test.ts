import { expect } from 'chai';
import { VersionWatch, type VersionEvent } from '../../../src/core/peer/version-watch.ts';

/** What a page of this version is told when those it has links to run these. */
function told(own: string | null, ...looks: (string | undefined)[][]): string[] {
  const events: VersionEvent[] = [];
  const out = { setTimer: () => {}, emit: (event: VersionEvent) => events.push(event) };
  const watch = new VersionWatch(own);
  for (const versions of looks) {
    const linked = versions.map(version => (version === undefined ? {} : { version }));
    watch.look(linked, out);
  }
  return events.map(({ version }) => version);
}

describe('VersionWatch', () => {
  it('reports a later version only when more than half of the tabs run one', () => {
    expect(told('2026-12-21', ['2026-12-22'])).to.deep.equal([]);
    expect(told('2026-12-21', ['2026-12-22', '2026-12-22'])).to.deep.equal(['2026-12-22']);
    expect(told('2', ['3', '3', '2'])).to.deep.equal([]);
    expect(told('2', ['1', '1', '1'])).to.deep.equal([]);
  });

  it('reports the latest version that more than half of the tabs have reached', () => {
    expect(told('1', ['2', '3', '4'])).to.deep.equal(['2']);
    expect(told('1', ['3', '3', '2', '2'])).to.deep.equal(['2']);
  });

  it('compares digits as numbers, and puts a pre-release before its release', () => {
    const orders = [
      ['1.9.0', '1.10.0-beta.2', '1.10.0-beta.11', '1.10.0-rc.1', '1.10.0', '1.10.0-3-gf00', '10'],
      ['v2.9', 'v2.10', 'v2.10.1'],
      ['2026-09-30', '2026-10-01', '2026-10-01T09:05:00.000Z', '2026-10-01T10:00:00.000Z'],
      ['2026.12.22', '2026.12.22-hotfix', '2027.1.5'],
      ['99999999999999999998', '99999999999999999999'],
    ];
    for (const order of orders) {
      for (const [i, own] of order.entries()) {
        const later = order.filter(other => told(own, [other, other]).length > 0);
        expect(later, own).to.deep.equal(order.slice(i + 1));
      }
    }
    expect(told('1.8.0', ['1.9.0', '1.10.0', '1.10.0', '1.10.0'])).to.deep.equal(['1.10.0']);
  });

  it('reports each version once', () => {
    expect(told('1', ['2', '2'], ['2', '2'], ['3', '3'], ['2', '2'])).to.deep.equal(['2', '3']);
  });

  it('does not count tabs without a version as later, and reports nothing without an own version', () => {
    expect(told('1', [undefined, undefined, '2'])).to.deep.equal([]);
    expect(told(null, ['2', '2'])).to.deep.equal([]);
  });
});
