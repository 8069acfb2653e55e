import { objects, refTo, RingObject } from '../../../src/services/objects/index.ts';
import { describeService, type Context } from '../../support/conformance/service-rules.ts';
import { Counter, HOSTING, Log } from './classes.ts';

const A = refTo(Counter, 'a');
const spaceOf = ({ ring }: Context) => objects(ring, HOSTING);
const PART = { holdsNothing: 'it ends with its space', hook: { none: 'it has only calls' } };

describeService('a space of objects', {
  open: spaceOf,
  hook: 'useObject',
  write: space => Promise.all([space.get(A).add(1), space.get(A).shout('added')]),
  read: space => space.get(A).value(),
  calls: (space, { ring }) => ({
    with: async wait => space.with(A, wait).add(1),
    create: wait => space.create(A, wait),
    delete: wait => space.delete(refTo(Counter, 'other'), wait),
    list: wait => space.list(Counter, wait),
    inspect: wait => space.inspect(A, wait),
    ticket: wait => space.ticket(A, wait),
    reconfigure: wait => space.reconfigure(steps => steps.thaw(A), wait),
    move: wait => space.move(A, ring.id, wait),
    pin: wait => space.pin(A, wait),
    unpin: wait => space.unpin(A, wait),
    setPlacement: wait => space.setPlacement(A, null, wait),
    find: wait => space.find(Counter, {}, wait),
    withdraw: wait => space.withdraw(wait),
  }),
  immediate: 'get in keep take variable deadLetters hosted classOf register setOffer restore'.split(
    ' ',
  ),
  listeners: space => ({
    observe: listener => space.observe(A, listener),
    on: listener => space.on(A, 'event', listener),
    watch: change => space.watch(A, { change }),
  }),
  failInBackground({ ring }, options) {
    class Broken extends RingObject {
      static type = 'broken';
      activate(): never {
        throw new Error('a mistake of the class');
      }
    }
    return objects(ring, { classes: [Broken], ...options }).create(refTo(Broken, 'a'));
  },
  misuse: space => space.on(A, 'change' as never, (() => {}) as never),
});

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
    await spaceOf(context).get(Log, 'a').tell(refTo(Log, 'b'), ['bad']);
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
