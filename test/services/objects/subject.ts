import { objects, refTo, RingObject } from '../../../src/services/objects/index.ts';
import type { Context, Subject } from '../../support/conformance/service-rules.ts';
import { Counter, HOSTING } from './classes.ts';

const A = refTo(Counter, 'a');
export const spaceOf = ({ ring }: Context) => objects(ring, HOSTING);

/** The tests of the conformance suite also use it, with defects. */
export const SPACE: Subject<ReturnType<typeof objects>> = {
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
};
