import type { Tabring, Transaction } from '../../../../src/index.ts';
import { Authority, type Reading } from '../../../../src/services/access/gateway/authority.ts';
import { readUser, ROOT_KEY, type Root } from '../../../../src/services/access/gateway/records.ts';
import type { User } from '../../../../src/services/access/protocol/levels.ts';

/** A gateway that observes the root record, and reads users only when that changes. */
class Observing extends Authority {
  protected observed: Reading | undefined;
  readonly #ring: Tabring;
  readonly #users = new Map<string, User>();

  constructor(...values: ConstructorParameters<typeof Authority>) {
    super(...values);
    const [ring] = values;
    this.#ring = ring;
    ring.observe<Root>(ROOT_KEY, root => {
      this.observed = root && { root, lineage: ring.lineage.id };
      this.#users.clear();
    });
  }

  protected async observedUser({ root }: Reading, device: string): Promise<User> {
    const user = this.#users.get(device) ?? (await readUser(this.#ring, root, device, null));
    this.#users.set(device, user);
    return user;
  }
}

/** Gateways that trust an observed permission. The storm must find both. */
export const CONTROLS: Readonly<Record<'writes' | 'reads', typeof Authority>> = {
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
  },
};
