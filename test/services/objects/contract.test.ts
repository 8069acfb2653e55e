import { refTo } from '../../../src/services/objects/index.ts';
import { describeService } from '../../support/conformance/service-rules.ts';
import { Log } from './classes.ts';
import { SPACE, spaceOf } from './subject.ts';

const PART = { holdsNothing: 'it ends with its space', hook: { none: 'it has only calls' } };

describeService('a space of objects', SPACE);

describeService('a variable', {
  ...PART,
  open: context => spaceOf(context).variable<number>('a'),
  write: variable => variable.bind(1),
  read: variable => variable.value({ timeoutMs: 1_000 }).catch(String),
  calls: variable => ({
    bind: wait => variable.bind(1, wait),
    value: wait => variable.value(wait),
    delete: wait => variable.delete(wait),
  }),
  immediate: [],
  misuse: variable => variable.value({ timeoutMs: -1 }),
});

describeService('the dead letters of a class', {
  ...PART,
  open: context => spaceOf(context).deadLetters(Log),
  async write(_, context) {
    await spaceOf(context).get(Log, 'a').tell(refTo(Log, 'b'), ['bad'], 'reply');
    await context.sim.sleep(2_000);
  },
  read: letters => letters.list(),
  calls: letters => ({
    list: wait => letters.list(wait),
    retry: wait => letters.retry('none', wait),
    discard: wait => letters.discard('none', wait),
  }),
  immediate: [],
  misuse: letters => letters.list({ limit: 0 }),
});
