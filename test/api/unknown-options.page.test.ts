import { expect } from 'chai';
import { checkOptions } from '../../src/api/options.ts';
import { Tabring, type JoinOptions } from '../../src/index.ts';
import { tabringErrorOf } from '../support/errors.ts';

/** What is said on the console meanwhile. */
async function warningsOf(run: () => unknown): Promise<string[]> {
  const warnings: string[] = [];
  const { warn } = console;
  console.warn = (...words: unknown[]) => void warnings.push(words.join(' '));
  try {
    await run();
  } finally {
    console.warn = warn;
  }
  return warnings;
}

const check = (options: object) => warningsOf(() => checkOptions(options as JoinOptions));

describe('the options of a join', () => {
  it('are named on the console when they are not known, with the nearest that is', async () => {
    const nearest = {
      signalling: 'signaling',
      Network: 'network',
      iceServer: 'iceServers',
      replicas: null,
      replicationdegre: 'replicationDegree',
      timeout: 'timeoutMs',
      url: null,
    };
    for (const [name, known] of Object.entries(nearest)) {
      const [warning = '', ...others] = await check({ network: 'options', [name]: 1 });
      expect(others, name).to.deep.equal([]);
      expect(warning).to.include(`"${name}"`);
      expect(warning).to.include(
        known ? `did you mean "${known}"?` : 'the options are network, signaling',
      );
    }
  });

  it('are not spoken of when all are known', async () => {
    const { signal } = new AbortController();
    expect(
      await check({ network: 'options', store: 'memory', signal, timeoutMs: 1 }),
    ).to.deep.equal([]);
  });

  it('do not stop a join when one is not known', async () => {
    const options = { network: 'unknown-options', store: 'memory', signalling: 'x' } as const;
    const warnings = await warningsOf(async () => {
      const ring = await Tabring.join(options);
      await ring.leave();
    });
    expect(warnings).to.have.length(1);
  });

  it('are an object', async () => {
    for (const odd of [undefined, null, 'my-app']) {
      const refused = await tabringErrorOf(Tabring.join(odd as unknown as JoinOptions));
      expect(refused.message).to.include("{ network: 'my-app' }");
    }
  });
});
