import * as v from 'valibot';
import { RingObject, type Ref } from '../../../src/services/objects/index.ts';

export class Counter extends RingObject<{ count: number; filler?: unknown }> {
  static type = 'counter';
  static create = () => ({ count: 0 });
  static reads = ['value', 'sum', 'cheat'];
  static accepts = { add: v.tuple([v.number()]) };

  add(amount: number): number {
    return (this.state.count += amount);
  }

  take(amount: number): number {
    this.state.count -= amount;
    if (this.state.count >= 0) return amount;
    throw Object.assign(new RangeError('not enough'), { code: 'short' });
  }

  value(): number {
    return this.state.count;
  }

  async sum(other: Ref<Counter>): Promise<number> {
    return this.state.count + (await this.in(other).value());
  }

  cheat(): void {
    this.state.count += 1;
  }

  echo(...values: unknown[]): unknown[] {
    return values.map(value => (value === undefined ? 'undefined' : value));
  }

  fill(length: number): void {
    this.state.count += 1;
    this.state.filler = 'x'.repeat(length);
  }

  text(length: number): string {
    this.state.count += 1;
    return 'x'.repeat(length);
  }

  spoil(): void {
    this.state.filler = { when: new Date(0) };
  }

  hang(): Promise<void> {
    this.state.count += 1;
    return new Promise(() => undefined);
  }

  shout(word: string, fails = false): void {
    this.emit(word);
    if (fails) throw new Error('hoarse');
  }

  end(): string {
    this.destroy();
    return 'ended';
  }

  async give(to: Ref<Counter>, amount: number): Promise<void> {
    await this.in(to).add(amount);
    this.take(amount);
  }

  async tryTake(from: Ref<Counter>, amount: number): Promise<number> {
    return this.add(
      await this.in(from)
        .take(amount)
        .catch(() => 0),
    );
  }

  async relay(path: Ref<Counter>[]): Promise<void> {
    const [next, ...rest] = path;
    this.add(1);
    if (next) await this.in(next).relay(rest);
  }

  async save(key: string, amount: number): Promise<void> {
    this.tx.put(key, ((await this.tx.get<number>(key)) ?? 0) + amount);
    this.take(amount);
  }

  async trySave(other: Ref<Counter>, key: string, amount: number): Promise<void> {
    await this.in(other)
      .save(key, amount)
      .catch(() => undefined);
  }
}

export class Log extends RingObject<{ lines: string[] }> {
  static type = 'log';
  static create = () => ({ lines: [] });
  static reads = ['lines'];

  lines(): string[] {
    return this.state.lines;
  }

  write(line: string): number {
    if (line === 'bad') throw new Error('a bad line');
    return this.state.lines.push(line);
  }

  tell(to: Ref<Log>, lines: string[], bind?: string): void {
    for (const line of lines) this.post(to, bind === undefined ? {} : { bind }).write(line);
    if (lines.includes('regret')) throw new Error('regretted');
  }

  remind(afterMs: number | null): void {
    this.setAlarm(afterMs === null ? null : this.nowMs + afterMs);
  }

  alarm(): void | Promise<void> {
    this.write(this.state.lines.includes('spoiled') ? 'bad' : 'alarm');
  }
}

export const HOSTING = { classes: [Counter, Log] } as const;
export const CALLING = { classes: [Counter, Log], host: false } as const;
