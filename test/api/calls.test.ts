import { expect } from 'chai';
import { Calls, type CallKind } from '../../src/api/calls/calls.ts';
import { PAGE_ENVIRONMENT } from '../../src/api/platform/page-platform.ts';
import type { TabringError } from '../../src/core/kernel/errors.ts';
import type { CallResult } from '../../src/runtime/open-calls.ts';
import type { Session } from '../../src/runtime/session-contract.ts';
import { Deferred } from '../../src/runtime/wait.ts';

/** Sessions that follow each other, each with what its peer makes of the one call that it gets. */
function callsOf(...results: CallResult[]): Calls {
  let current = 0;
  const sessions = results.map(result => {
    const call = async (): Promise<CallResult> => {
      current += 1;
      return result;
    };
    const ready = new Deferred<Session>();
    ready.reach({ driver: { call } } as unknown as Session);
    return ready;
  });
  return new Calls({
    environment: PAGE_ENVIRONMENT,
    ready: () => sessions[current]!,
    end: () => null,
  });
}

const DONE = { type: 'written', version: { counter: 1, writer: 'x', incarnation: 1 } } as never;

describe('a call that its peer does not end', () => {
  for (const kind of ['repeatable', 'write', 'message'] as const satisfies CallKind[]) {
    it(`is carried out by the peer's next run if it had not begun (${kind})`, async () => {
      const calls = callsOf('notBegun', DONE);
      const op = { type: 'get', key: 'a', isLocal: false } as const;
      expect(await calls.call(op, {}, kind)).to.equal(DONE);
    });
  }

  it('has an unknown outcome if it had, and is no mere question', async () => {
    const op = { type: 'put', key: 'a', value: null } as const;
    const call = callsOf(null, DONE).call(op, {}, 'write');
    const error = await call.catch((thrown: TabringError) => thrown);
    expect(error).to.have.property('code', 'outcome-unknown');
  });
});
