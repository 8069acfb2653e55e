import { join } from 'node:path';
import { before, describe, it } from 'node:test';
import { expect } from 'chai';
import { run } from '../../../member/installed-chromium.ts';
import { temporaryFolder } from '../../support/runner/built.ts';

const FAULTS = 'test/system/tabs/planted-faults.test.mjs';

/** The lines of each tab in a failure's output, by the tab's name. */
function tabsOf(output: string): Map<string, string> {
  const sections = output.matchAll(/^ {5}(tab \d+) said:\n((?: {7}.*\n)+)/gm);
  return new Map([...sections].map(([, name, lines]) => [name!, lines!]));
}

describe('the output of a failed test', () => {
  let ofLink: string, ofHook: string;

  before(async () => {
    const runner = ['test/support/runner/node.ts', join(temporaryFolder(), 'results'), FAULTS];
    const env = { ...process.env, NODE_TEST_CONTEXT: undefined };
    const options = { timeoutMs: 5 * 60_000, env };
    const { output } = await run(process.execPath, [...process.execArgv, ...runner], options);
    const [, first = '', ...others] = output.split(/^FAIL /m);
    expect(first, output).to.include('something is wrong');
    [ofLink, ofHook] = [first, others.join('')];
  });

  it('names both ends of a link that broke', () => {
    const tabs = [...tabsOf(ofLink)];
    const tabOf = (id: string) => tabs.find(([, lines]) => lines.includes(`as ${id}:`))?.[0];
    const losses = tabs.flatMap(([name, lines]) =>
      [...lines.matchAll(/: (\S+) disconnected without a goodbye/g)].map(
        ([, id]) => `${name} lost ${tabOf(id!)}`,
      ),
    );
    expect([...new Set(losses)], ofLink).to.eql(['tab 2 lost tab 3', 'tab 3 lost tab 2']);
    expect(tabsOf(ofLink).get('tab 4'), ofLink).to.include('joined the ring');
  });

  it("has the server's output, and no tab of an earlier test", () => {
    expect(ofLink).to.match(/the signaling server said:\n.*http:\/\/127\.0\.0\.1/);
    expect(ofLink).not.to.include('of a test that passed');
  });

  it('has the tabs of a hook that failed', () => {
    expect(ofHook).to.match(/the hook is wrong[^]*log: of a hook/);
  });
});
