import { history, type History } from '../../../../src/services/collections/history/index.ts';
import { collection } from '../../../../src/services/collections/index.ts';
import { describeService, type Context } from '../../../support/conformance/service-rules.ts';

const rowsOf = ({ ring }: Context) => collection(ring, 'rows');
const written = new WeakMap<History, string>();
let count = 0;

describeService('the history', {
  open: context => history(context.ring, { of: [rowsOf(context)], author: 'Ann' }),
  hook: { none: 'a page opens it beside its collections, and <ring-history> shows it' },
  async write(log, context) {
    await rowsOf(context).put({ id: 'a', count: ++count });
    written.set(log, (await log.page()).entries[0]!.id);
  },
  read: log => log.page(),
  calls: log => ({
    page: wait => log.page(wait),
    revert: wait => log.revert(written.get(log)!, wait),
    erase: wait => log.erase({ collection: 'rows', id: 'a' }, wait),
  }),
  immediate: [],
  listeners: log => ({ observe: listener => log.observe(listener) }),
  async failInBackground(context, options) {
    const author = (): string => {
      throw new Error('nobody has signed in');
    };
    history(context.ring, { of: [rowsOf(context)], author, ...options });
    await rowsOf(context).put({ id: 'a' });
  },
  misuse: log => log.revert('no id'),
});
