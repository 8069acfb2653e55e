import { expect } from 'chai';
import { Tabring } from '../../../src/index.ts';
import { closedNetwork } from '../../../src/runtime/closed-network.ts';
import {
  changedSecret,
  newSecret,
  parseSecret,
} from '../../../src/runtime/secrets/generated-secret.ts';
import { Random } from '../../../src/simulation/world/random.ts';

const PREFIX_LENGTH = 6;

function outcomeOf(network: string, secret: string): unknown {
  try {
    return parseSecret(network, secret);
  } catch (error) {
    return (error as { code?: string }).code;
  }
}

describe('a generated secret', () => {
  it('is parsed back, and refused when it is cut short, extended or altered (seeds 1 to 10)', () => {
    for (let seed = 1; seed <= 10; seed++) {
      const random = new Random(seed);
      const below = (end: number): number => Math.floor(random.next() * end);
      const bits = Uint8Array.from({ length: 16 }, () => below(256));
      const name = Array.from({ length: 64 }, () => below(16).toString(16)).join('');
      const [first, changed] = [newSecret(bits), changedSecret('trip', bits, name)];
      expect(outcomeOf('any', first)).to.deep.equal({ bits, name: null });
      expect(outcomeOf('trip', changed)).to.deep.equal({ bits, name });
      const damaged = [first, changed].flatMap(secret =>
        secret
          .slice(PREFIX_LENGTH)
          .split('')
          .flatMap((old, i) => {
            const [head, tail] = [
              secret.slice(0, PREFIX_LENGTH + i),
              secret.slice(PREFIX_LENGTH + i + 1),
            ];
            const other = '0123456789abcdefAg.)%\n'.split('').filter(char => char !== old)[
              below(21)
            ]!;
            return [head, head + tail, head + other + tail, secret + other];
          }),
      );
      const swapped = [
        `tbr1c_${first.slice(PREFIX_LENGTH)}`,
        `tbr1n_${changed.slice(PREFIX_LENGTH)}`,
      ];
      const outcomes = [...damaged, ...swapped].map(secret => outcomeOf('trip', secret));
      expect([...new Set(outcomes)], `seed ${seed}`).to.deep.equal(['secret-damaged']);
      expect(outcomeOf('another', changed)).to.equal('secret-damaged');
    }
  });

  it('names only the cause of the damage, because the elements add the advice', () => {
    expect(() => parseSecret('trip', 'tbr1n_0')).to.throw(/^the secret is cut short or altered$/);
  });

  it('leaves all other secrets as they are', async () => {
    for (const secret of ['tbr1', 'tbr1n', 'TBR1N_0', ' tbr1n_', '0'.repeat(40)]) {
      expect(parseSecret('trip', secret), secret).to.equal(null);
    }
    expect(parseSecret('trip', new TextEncoder().encode('tbr1n_'))).to.equal(null);
    expect((await closedNetwork('trip', 'typed')).network).to.equal(
      'closed a739f3de637cfe941c7c8396bbeb6615955bdd6c2d611d03686d8f8ec5fadc8a',
    );
  });

  it('gives each network of each secret its own name, which a changed secret keeps', async () => {
    const fixed = newSecret(new Uint8Array(16));
    expect(fixed).to.equal('tbr1n_000000000000000000000000000000003b54ce25');
    const own = await closedNetwork('trip', fixed);
    expect(own.network).to.equal(
      'closed 2604240324a2dc6985c517b27ddd98cb9ad20aa741cb1104479daec4a7965dc3',
    );
    const others = [
      await closedNetwork('home', fixed),
      await closedNetwork('trip', Tabring.newSecret()),
      await closedNetwork('trip', Tabring.newSecret()),
    ];
    expect(new Set([own, ...others].map(({ network }) => network)).size).to.equal(4);
    const bits = new Uint8Array(16).fill(1);
    const changed = await closedNetwork(
      'trip',
      changedSecret('trip', bits, own.network.slice(-64)),
    );
    expect(changed.network).to.equal(own.network);
    expect(changed.vaultToken).not.to.equal(own.vaultToken);
  });
});
