import type { Value } from '../../../src/index.ts';
import type {} from '../tabs/pages/ring.ts';

/**
 * A program as it was written for release `d4d89f7`: everything that its `Tabring` had, as its documentation told to
 * use it. Gives what came of each step. It is sent to pages as it is, so it has nothing but what is in their window.
 */
export async function program(): Promise<Value> {
  const { Tabring: Ring, TabringError: RingError } = window;
  const results: Record<string, Value> = {};
  const codeOf = (promise: Promise<unknown>): Promise<string> =>
    promise.then(
      () => 'done',
      (error: unknown) => (error instanceof RingError ? error.code : String(error)),
    );
  const until = async (what: string, check: () => boolean): Promise<void> => {
    const endMs = performance.now() + 20_000;
    while (!check()) {
      if (performance.now() > endMs) throw new Error(`${what} does not happen`);
      await new Promise(resolve => setTimeout(resolve, 20));
    }
  };
  const network = `program ${Math.random()}`;
  const events: string[] = [];
  const one = await Ring.join({
    network,
    replicationDegree: 3,
    store: 'memory',
    timeoutMs: 20_000,
  });
  const stop = one.on('statuschange', ({ status }) => events.push(status));
  results['alone'] = [one.status, one.network === network, typeof one.id, typeof one.position];
  const two = await Ring.join({ network, store: 'memory' });
  await until('a ring of two', () => one.status === 'joined');
  results['status'] = [...events, two.status];
  stop();

  await one.put('a', 0);
  const seen: Value[] = [];
  const end = two.observe('a', value => void seen.push(value ?? null));
  await until('the observation', () => seen.length > 0);
  await one.put('a', { text: 'one', bytes: new Uint8Array([1, 2]), list: [1, null, true] });
  await one.put('a', 2);
  results['read'] = [(await two.get('a')) ?? null, (await two.get('none')) ?? null];
  results['local'] = (await one.get('a', { consistency: 'local' })) ?? null;
  await one.delete('a');
  results['deleted'] = (await two.get('a', { timeoutMs: 5_000 })) === undefined;
  await until('what was observed', () => seen.length >= 4);
  end();
  results['observed'] = seen;

  results['transaction'] = await one.transaction(async transaction => {
    const [x = null, y = null] = await transaction.getAll(['x', 'y']);
    transaction.put('x', 1);
    transaction.put('y', 2);
    transaction.delete('z');
    return [x, y];
  });
  const commits: string[][] = [];
  const endAll = two.observe(
    ['x', 'y'],
    changes => void commits.push(changes.map(({ key }) => key)),
  );
  await one.transaction(async transaction => {
    transaction.put('x', Number(await transaction.get('x')) + 1);
    transaction.put('y', Number(await transaction.get('y')) + 1);
  });
  await until('a commit of both', () => commits.some(keys => keys.length === 2));
  endAll();
  results['both'] = [(await two.get('x')) ?? null, (await two.get('y')) ?? null];
  results['thrown'] = await one
    .transaction(() => Promise.reject(new RangeError('of its own')))
    .catch((error: unknown) => (error as Error).message);

  const set = one.set('members');
  await Promise.all([set.add('Ada'), two.set('members').add('Ben'), set.add({ name: 'Cleo' })]);
  await set.remove('Ben');
  const members = await two.set('members').values();
  results['set'] = members.map(member => JSON.stringify(member)).sort((a, b) => (a < b ? -1 : 1));

  const { owner, position, hops } = await one.lookup('a');
  results['lookup'] = [typeof position, typeof hops, [one.id, two.id].includes(owner.peer)];
  results['replicas'] = (await one.replicas('x')).map(({ state, version }) => [state, version]);
  results['find'] = [(await one.find(two.id))?.peer === two.id];
  results['survey'] = (await one.survey()).length;
  const { self, replicas, status } = one.snapshot();
  results['snapshot'] = [self?.peer === one.id, replicas.degree, status];

  const heard: Value[] = [];
  two.on('message', ({ from, payload }) => void heard.push([from === one.id, payload]));
  two.on('broadcast', ({ payload }) => void heard.push(payload));
  await one.send(two.id, 'to you');
  const { reached, unreached } = await one.broadcast('to all');
  const remove = two.handle((payload, from) => [payload, from === one.id]);
  results['request'] = await one.request(two.id, 'a question');
  remove();
  results['messages'] = [...heard, reached, unreached.length];
  const group = two.group('friends');
  group.on('message', ({ payload }) => void heard.push(payload));
  await group.join();
  results['group'] = [
    (await one.group('friends').publish('to friends')).delivered,
    heard.at(-1) ?? null,
  ];
  await group.leave();

  results['refused'] = await Promise.all([
    codeOf(one.put('', 1)),
    codeOf(one.put('a', undefined as unknown as Value)),
    codeOf(one.request(two.id, 'nobody handles it')),
    codeOf(one.send('nobody' as typeof one.id, 1)),
    codeOf(one.get('a', { signal: AbortSignal.abort() })),
    codeOf(Ring.join({ network: '' })),
  ]);
  await two.leave();
  await until('to be alone', () => one.status === 'alone');
  results['kept'] = (await one.get('x')) ?? null;
  await one.leave();
  results['left'] = [one.status, await codeOf(one.get('x'))];
  return results;
}
