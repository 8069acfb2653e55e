import { RingObject } from '../../src/services/objects/index.ts';

export class Counter extends RingObject<{ count: number }> {
  static readonly type = 'counter';
  static readonly create = () => ({ count: 0 });

  add(): number {
    return ++this.state.count;
  }
}
