import { guarded } from '../../../kit/listeners.ts';
import { inMicrotask } from '../../../kit/microtask.ts';
import { reportOutsideWrite } from '../../../kit/transactions.ts';
import { backoffMs, onAbort, sleep } from '../../../kit/waiting.ts';
import type { PeerId } from '../../../index.ts';
import { Recent } from '../../../kit/recent.ts';
import { beginWrite } from '../../../kit/writes.ts';
import { aborted, checkWait } from '../arguments.ts';
import { checks, hasCode, ObjectsError } from '../errors.ts';
import { renewLease } from '../operations.ts';
import { methodProxy } from '../proxy.ts';
import { byName, checkName, keyOf, markProxy } from '../refs.ts';
import type { Fault, ObjectCallOptions, WaitOptions, Watcher } from '../space-types.ts';
import { checkReaches, reaches } from '../store/directory.ts';
import { checkOpen, isPassing, whileOpen, type Tab } from '../tab.ts';
import type { Ref } from '../types.ts';
import { Watch } from '../watch.ts';
import { Call } from './call.ts';
import { Link } from './link.ts';
import { runRead } from './reads.ts';
import type { Network, Route, Wish } from './route.ts';

const IN_TRANSACTION = { instead: 'space.in(tx, object), or this.in(object) in a method' } as const;

const OBJECT_COUNT_MAX = 10_000;

/** This tab as a caller: its proxies, sessions and watches. */
export class Callers {
  readonly #tab: Tab;
  readonly #network: Network;
  readonly #links = new Recent<string, Link>(OBJECT_COUNT_MAX, link => link.isIdle);
  readonly #proxies = new Recent<string, object>(OBJECT_COUNT_MAX);
  readonly #watches = new Map<string, Watch>();

  constructor(network: Network) {
    this.#tab = network.tab;
    this.#network = network;
    onAbort(this.#tab.signal, () => {
      for (const link of [...this.#links.values()]) link.close();
      this.onCutOff();
    });
  }

  /** Equal refs share a proxy, so that it is stable in dependency lists. */
  proxy(ref: Ref): object {
    const key = `${keyOf(ref)}\t${ref.birth ?? ''}`;
    return this.#proxies.useOrAdd(key, () => this.proxyWith(ref, {}));
  }

  proxyWith(ref: Ref, given: ObjectCallOptions): object {
    const { id, consistency = 'linearizable' } = checks.object('options', given);
    if (consistency !== 'linearizable' && consistency !== 'local') {
      throw checks.refusal('consistency', "'linearizable' or 'local'", consistency);
    }
    const options = {
      ...checkWait(given),
      consistency,
      ...(id !== undefined && { id: checkName(id, 'id') }),
    };
    const proxy = methodProxy(ref, this.#tab.classes.get(ref.type), (method, args) => {
      try {
        return this.#call(ref, method, args, options);
      } catch (error) {
        return Promise.reject(error);
      }
    });
    markProxy(proxy, ref);
    return proxy;
  }

  watch(ref: Ref, watcher: Watcher): () => void {
    const { change, event, fault, conflict } = checks.object('the watcher', watcher);
    checks.optional('function', { change, event, fault, conflict });
    if (this.#tab.signal.aborted) return reportClosed(this.#tab, watcher);
    const key = keyOf(ref);
    const watch =
      this.#watches.get(key) ?? new Watch(this.#tab, byName(ref), () => this.#probe(ref));
    this.#watches.set(key, watch);
    const subscriber = watch.add(ref, watcher);
    const stopKeeping = this.keep(ref);
    const stop = (): void => {
      forget();
      stopKeeping();
      if (!watch.subscribers.delete(subscriber) || watch.subscribers.size > 0) return;
      watch.stop();
      this.#watches.delete(key);
    };
    const forget = onAbort(this.#tab.signal, stop);
    return stop;
  }

  keep(ref: Ref): () => void {
    checkOpen(this.#tab);
    const controller = new AbortController();
    const forget = onAbort(this.#tab.signal, () => controller.abort());
    void renewLease(this.#tab, ref, controller.signal);
    return () => {
      forget();
      controller.abort();
    };
  }

  /** Gives the object a host, and starts it if it is standing. */
  async host(ref: Ref, wish: Wish, options: WaitOptions): Promise<void> {
    await this.#retry(ref, options, async route => {
      await checkReaches(this.#tab, ref, await route.read());
      await route.reach(wish);
      return true;
    });
  }

  async wake(ref: Ref, options: WaitOptions): Promise<void> {
    await this.#retry(ref, options, ping);
  }

  /** With `from`, an object that has another host by now stays there. */
  async move(ref: Ref, peer: PeerId, options: WaitOptions, from?: PeerId): Promise<void> {
    const isFinal = (error: unknown): boolean => hasCode(error, 'no-host');
    const step = async (route: Route): Promise<boolean> => {
      const seen = await route.read();
      await checkReaches(this.#tab, ref, seen);
      if (from !== undefined && seen?.holder !== from) return true;
      try {
        const { holder, epoch } = await route.claim(peer, seen, 'move');
        await route.read(); // If this tab was the host, its cached head now says that it is not.
        return holder === peer && epoch !== seen?.epoch;
      } catch (error) {
        throw hasCode(error, 'outdated') ? new ObjectsError('no-host', error.message) : error;
      }
    };
    await this.#retry(ref, options, step, isFinal);
  }

  /** Births and versions of the former lineage mean nothing in the new one. */
  onLineageChange(): void {
    for (const link of this.#links.values()) link.route.location = undefined;
    for (const watch of this.#watches.values()) watch.restart();
  }

  onCutOff(): void {
    for (const watch of this.#watches.values()) watch.setFault('unreachable');
  }

  #linkOf(ref: Ref): Link {
    const key = keyOf(ref);
    const onFault = (fault: Fault): void => this.#watches.get(key)?.setFault(fault);
    return this.#links.useOrAdd(key, () => new Link(this.#network, byName(ref), onFault));
  }

  #call(
    ref: Ref,
    method: string,
    args: unknown[],
    options: ObjectCallOptions & { timeoutMs: number },
  ): Promise<unknown> {
    checkOpen(this.#tab);
    if (options.signal?.aborted) throw aborted(options.signal);
    const info = this.#tab.classes.get(ref.type);
    info.checkMethod(method);
    const call = new Call(ref, method, args, { ...options, isRead: info.reads.has(method) });
    if (!call.isRead) reportOutsideWrite(`${ref.type}.${method}`, IN_TRANSACTION);
    const isLocal = options.consistency === 'local' && call.isRead && call.isReady;
    const snapshot = isLocal ? this.#watches.get(keyOf(ref))?.snapshot : null;
    if (!snapshot || !reaches(ref, snapshot.head)) {
      this.#linkOf(ref).add(call, options);
      // The objects of the library, such as the ledger of management, are written in the background.
      if (!call.isRead && !call.isEnded && !ref.type.startsWith('tabring.')) {
        call.cleanups.push(beginWrite(this.#tab.ring));
      }
      return call.promise;
    }
    runRead(this.#tab, snapshot, call)
      .then(reply => (reply ? call.reply(reply) : this.#linkOf(ref).add(call, options)))
      .catch((error: unknown) => call.fail(error));
    return call.promise;
  }

  async #probe(ref: Ref): Promise<boolean> {
    const { route } = this.#linkOf(ref);
    const isOffered = async (): Promise<boolean> =>
      (await this.#network.trading.candidates(ref.type)).length > 0;
    // Asking must not create a head.
    return (await route.read()) ? ping(route) : isOffered();
  }

  /** Repeats a step until it resolves to true, fails for good, or the deadline passes. */
  async #retry(
    ref: Ref,
    options: WaitOptions,
    step: (route: Route) => Promise<boolean>,
    isFinal: (error: unknown) => boolean = () => false,
  ): Promise<void> {
    const { environment } = this.#tab;
    const wait = checkWait(options);
    let obstacle: unknown = null;
    const loop = async (ended: AbortSignal): Promise<void> => {
      for (let failures = 0; !ended.aborted; failures++) {
        try {
          if (await step(this.#linkOf(ref).route)) return;
        } catch (error) {
          if (!isPassing(error) || isFinal(error)) throw error;
          obstacle = error;
        }
        await sleep(environment, backoffMs(environment, failures), ended);
      }
    };
    try {
      await whileOpen(this.#tab, wait, loop);
    } catch (error) {
      if (!hasCode(error, 'timeout')) throw error;
      if (hasCode(obstacle, 'no-host')) throw obstacle;
      const text = `${keyOf(ref)} did not answer within ${wait.timeoutMs} ms`;
      throw new ObjectsError('unreachable', text, { cause: obstacle });
    }
  }
}

/** Whether a host has answered. */
async function ping(route: Route): Promise<boolean> {
  const answer = await route.wake([]);
  return answer.kind === 'done' || (answer.kind === 'refused' && answer.reason === 'frozen');
}

/** Views subscribe while they render, where an exception would take the page down. */
function reportClosed(tab: Tab, watcher: Watcher): () => void {
  let isStopped = false;
  inMicrotask(
    guarded(tab, () => {
      if (!isStopped) watcher.fault?.('unreachable');
    }),
  );
  return () => void (isStopped = true);
}
