import { collection } from '../../../src/services/collections/index.ts';
import { publish, type Publication } from '../../../src/services/views/index.ts';
import { describeService } from '../../support/conformance/service-rules.ts';

describeService<Publication>('read links', {
  joinOptions: { secret: 'the secret of this club', vault: true },
  open({ ring }) {
    const games = collection(ring, 'games');
    return publish(ring, 'public', async tx => ({ games: await games.in(tx).where({}).all() }));
  },
  hook: 'useView',
  async write(shown) {
    await shown.withdraw();
    await shown.link();
  },
  read: shown => shown.link(),
  calls: shown => ({
    link: wait => shown.link(wait),
    withdraw: wait => shown.withdraw(wait),
  }),
  immediate: [],
  failInBackground({ ring }, options) {
    // The link is made while the function works. A later declaration of the same view then fails in a round of its own.
    const shown = publish(ring, 'broken', () => ({ games: [] }));
    const broken = (): never => {
      throw new Error('a mistake of the function');
    };
    return shown.link().then(() => publish(ring, 'broken', broken, options));
  },
  misuse: (_, { ring }) => publish(ring, '', () => ({})),
});
