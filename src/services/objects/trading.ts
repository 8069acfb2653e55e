import * as v from 'valibot';
import { countSchema, peerSchema } from '../../kit/claims/index.ts';
import type { CallOptions, Value } from '../../index.ts';
import { Recent } from '../../kit/recent.ts';
import { matches } from './arguments.ts';
import type { Offer } from './space-types.ts';
import type { Tab } from './tab.ts';
import type { Where } from './types.ts';

const HANDLER = 'tabring/objects/offers/1';
const OFFER_COUNT = 8;
/** A question waits so long for tabs that do not answer. */
const ASK_TIMEOUT_MS = 2_000;
const CACHE_MS = 1_000;

const attribute = v.union([v.string(), v.number(), v.boolean()]);
const questionSchema = v.object({
  type: v.string(),
  where: v.record(v.string(), v.union([attribute, v.array(attribute)])),
});
const offersSchema = v.array(
  v.object({
    peer: peerSchema,
    attributes: v.record(v.string(), attribute),
    version: countSchema,
    load: countSchema,
  }),
);

type Cached = { readonly offers: Promise<Offer[]>; untilMs: number };

/** Tells other tabs what this one offers to host, and asks for their offers. */
export class Trading {
  readonly close: () => void;
  readonly #tab: Tab;
  readonly #cache = new Recent<string, Cached>(100);

  constructor(tab: Tab, load: () => number) {
    this.#tab = tab;
    const answer = (question: Value): Value => {
      const { type, where } = v.parse(questionSchema, question, { abortEarly: true });
      const { attributes } = tab.classes;
      const version = tab.classes.offered(type)?.version;
      if (version === undefined || !matches(attributes, where)) return [];
      return [{ peer: tab.ring.id, attributes, version, load: load() }];
    };
    const merge = (a: Value, b: Value): Value =>
      [
        ...v.parse(offersSchema, a, { abortEarly: true }),
        ...v.parse(offersSchema, b, { abortEarly: true }),
      ]
        .sort(byMerit)
        .slice(0, OFFER_COUNT);
    this.close = tab.ring.handle(HANDLER, answer, { merge });
  }

  async find(type: string, where: Where, options: CallOptions): Promise<Offer[]> {
    const timeoutMs = Math.min(options.timeoutMs ?? Infinity, ASK_TIMEOUT_MS);
    const { answer = [] } = await this.#tab.ring.ask(
      { type, where },
      { ...options, timeoutMs, handler: HANDLER },
    );
    return v.parse(offersSchema, answer, { abortEarly: true });
  }

  /**
   * The tabs that could host a type. The first is the less loaded of two random offers of the
   * newest version: with loads that are a second old, the least loaded tab would get every object.
   */
  async candidates(type: string): Promise<Offer[]> {
    const offers = [...(await this.#cached(type))];
    const newest = offers.filter(({ version }) => version === offers[0]?.version);
    const draw = (): Offer[] =>
      newest.splice(Math.floor(this.#tab.environment.random() * newest.length), 1);
    const [best] = [...draw(), ...draw()].sort(byMerit);
    return best ? [best, ...offers.filter(offer => offer !== best)] : [];
  }

  #cached(type: string): Promise<Offer[]> {
    const { environment } = this.#tab;
    const cached = this.#cache.use(type);
    if (cached && environment.now() < cached.untilMs) return cached.offers;
    const offers = this.find(type, {}, {}).finally(
      () => (entry.untilMs = environment.now() + CACHE_MS),
    );
    const entry: Cached = { offers, untilMs: Infinity };
    this.#cache.set(type, entry);
    return offers;
  }
}

function byMerit(a: Offer, b: Offer): number {
  return b.version - a.version || a.load - b.load || (a.peer < b.peer ? -1 : 1);
}
