import * as v from 'valibot';
import { collection, type Collection } from '../../../../src/services/collections/index.ts';
import type { Tabring } from '../../../../src/index.ts';
import { RingObject, type ObjectClass, type Ref } from '../../../../src/services/objects/index.ts';

export const OPENING_BALANCE = 1_000;

export type AccountState = {
  balance: number;
  /** Money that the alarm returns to the balance. */
  held: number;
  /** Money in posts: all that was sent, less all that was received. */
  underWay: number;
  /** Money that was moved to rows of the collection. */
  saved: number;
  /** The number of the last post to each account, and from each account. */
  sent: Record<string, number>;
  received: Record<string, number>;
  /** Posts that came twice or out of order, alarms that had nothing to do, and wrong times. */
  flaws: string[];
  /** The operations that took effect, in order. */
  journal: string[];
};

export interface Account extends RingObject<AccountState> {
  look(): AccountState;
  note(operation: string): number;
  refuse(operation: string): never;
  transfer(operation: string, to: Ref<Account>, amount: number): Promise<number>;
  deposit(amount: number): void;
  send(operation: string, to: Ref<Account>, amount: number): number;
  receive(from: string, number: number, amount: number): void;
  hold(operation: string, amount: number, forMs: number): number;
  save(operation: string, amount: number, fails: boolean): Promise<number>;
}

const row = v.object({ id: v.string(), amount: v.number() });

export interface Bank {
  readonly savings: Collection<v.InferOutput<typeof row>, v.InferInput<typeof row>>;
  readonly classes: readonly ObjectClass<Account>[];
}

/** The classes of one tab. Each operation returns its position in the account's journal. */
export function bankOf(ring: Tabring, isRightTime: (timeMs: number) => boolean = () => true): Bank {
  const savings = collection(ring, 'savings', { row });

  class Stationary extends RingObject<AccountState> implements Account {
    static type = 'stationary';
    static reads = ['look'];
    static create = (): AccountState => {
      const money = { balance: OPENING_BALANCE, held: 0, underWay: 0, saved: 0 };
      return { ...money, sent: {}, received: {}, flaws: [], journal: [] };
    };

    look(): AccountState {
      return this.state;
    }

    note(operation: string): number {
      if (!isRightTime(this.nowMs)) this.state.flaws.push(`${operation} saw a wrong time`);
      return this.state.journal.push(operation);
    }

    /** The error tells which state the method has seen. */
    refuse(operation: string): never {
      throw Object.assign(new Error(String(this.note(operation) - 1)), { code: 'refused' });
    }

    async transfer(operation: string, to: Ref<Account>, amount: number): Promise<number> {
      this.state.balance -= amount;
      await this.in(to).deposit(amount);
      return this.note(operation);
    }

    deposit(amount: number): void {
      this.state.balance += amount;
    }

    send(operation: string, to: Ref<Account>, amount: number): number {
      const number = (this.state.sent[to.name] ?? 0) + 1;
      this.state.sent[to.name] = number;
      this.state.balance -= amount;
      this.state.underWay += amount;
      this.post(to).receive(this.ref.name, number, amount);
      return this.note(operation);
    }

    receive(from: string, number: number, amount: number): void {
      const last = this.state.received[from] ?? 0;
      if (number !== last + 1) this.state.flaws.push(`post ${number} of ${from} follows ${last}`);
      this.state.received[from] = number;
      this.state.balance += amount;
      this.state.underWay -= amount;
    }

    hold(operation: string, amount: number, forMs: number): number {
      this.state.balance -= amount;
      this.state.held += amount;
      this.setAlarm(this.nowMs + forMs);
      return this.note(operation);
    }

    alarm(): void {
      if (this.state.held === 0) this.state.flaws.push('an alarm rang twice');
      if (!isRightTime(this.nowMs)) this.state.flaws.push('an alarm saw a wrong time');
      this.state.balance += this.state.held;
      this.state.held = 0;
    }

    async save(operation: string, amount: number, fails: boolean): Promise<number> {
      await savings.in(this.tx).insert({ id: operation, amount });
      this.state.balance -= amount;
      this.state.saved += amount;
      return fails ? this.refuse(operation) : this.note(operation);
    }
  }

  class Mobile extends Stationary {
    static override type = 'mobile';
    static placement = 'mobile';
  }

  return { savings, classes: [Stationary, Mobile] };
}
