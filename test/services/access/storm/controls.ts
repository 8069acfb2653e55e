import type { Tabring, Transaction } from '../../../../src/index.ts';
import {
  Authority,
  type Reading,
  type Standing,
} from '../../../../src/services/access/gateway/authority.ts';
import {
  GAINS_KEY,
  NO_CHANGES,
  readUser,
  ROOT_KEY,
  type Changes,
  type Root,
} from '../../../../src/services/access/gateway/records.ts';
import { levelsOf, membershipsOf } from '../../../../src/services/access/gateway/rosters.ts';
import type { User } from '../../../../src/services/access/protocol/levels.ts';

/** An observation may be late. Without a delay, few seeds have a read in that gap. */
const LAG_MS = 1_000;

/** A gateway that observes the root record and the gains, and reads users only when these change. */
class Observing extends Authority {
  protected observed: Reading | undefined;
  /** What `observed` was a moment ago. */
  protected late: Reading | undefined;
  readonly #ring: Tabring;
  readonly #users = new Map<string, User>();

  constructor(...values: ConstructorParameters<typeof Authority>) {
    super(...values);
    const [ring] = values;
    this.#ring = ring;
    let [root, gains]: [Root | undefined, Changes] = [undefined, NO_CHANGES];
    const update = (): void => {
      this.observed = root && { root, gains, lineage: ring.lineage.id };
      this.#users.clear();
      const { observed } = this;
      ring.environment.after(LAG_MS, () => (this.late = observed));
    };
    ring.observe<Root>(ROOT_KEY, value => ((root = value), update()));
    ring.observe<Changes>(GAINS_KEY, (value = NO_CHANGES) => ((gains = value), update()));
  }

  protected async observedUser({ root }: Reading, device: string): Promise<User> {
    const groupsOf = async (id: string) => levelsOf(await membershipsOf(this.#ring, root, id));
    const user =
      this.#users.get(device) ?? (await readUser(this.#ring, root, device, null, groupsOf));
    this.#users.set(device, user);
    return user;
  }
}

/** Gateways that trust an observed permission. The storm must find each. */
export const CONTROLS: Readonly<Record<'writes' | 'reads' | 'groups', typeof Authority>> = {
  writes: class extends Observing {
    override userIn(_: Transaction, known: Reading, device: string): Promise<User> {
      return this.observedUser(known, device);
    }
  },
  reads: class extends Observing {
    override confirm(): Promise<Reading> {
      const read = super.confirm();
      if (!this.observed) return read;
      read.catch(() => {}); // It still sets the gateway's status.
      return Promise.resolve(this.observed);
    }

    override standing(reading: Reading, device: string, known: Standing | null): Promise<Standing> {
      const isAdmitted = known !== null && known.user.level !== 'visitor';
      return super.standing((isAdmitted && this.late) || reading, device, known);
    }
  },
  /** It does not confirm the groups of a person, and so notices a change only when it reads all users again. */
  groups: class extends Authority {
    override standing(reading: Reading, device: string, known: Standing | null): Promise<Standing> {
      const isMember = Object.keys(known?.user.groups ?? {}).length > 1;
      const gains = isMember ? { ...NO_CHANGES, ...known?.gains } : reading.gains;
      return super.standing({ ...reading, gains }, device, known);
    }
  },
};
