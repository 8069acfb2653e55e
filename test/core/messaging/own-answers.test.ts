import { expect } from 'chai';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import type {
  HandlerOutcome,
  MessagingEvent,
} from '../../../src/core/messaging/messaging-contract.ts';
import { OwnAnswers } from '../../../src/core/messaging/own-answers.ts';
import { Recorder } from '../ring/recorder.ts';

const REPLY: HandlerOutcome = { type: 'reply', payload: new Uint8Array([1]) };

/** One peer that is asked, and what came of it. */
class Asked {
  readonly out = new Recorder<never, MessagingEvent>();
  readonly #answers = new OwnAnswers(4);

  /** Questions that the application was told, by their tokens. */
  get tokens(): number[] {
    return this.out.events.flatMap(event => (event.type === 'message.question' ? event.token : []));
  }

  /** Whether it answers to a question that came by this path; `told` has the names of those that heard. */
  want(
    path: readonly number[],
    { instead = [], name = 'a', isNew = false, told = [] }: Partial<Told> = {},
  ): boolean {
    const asked = {
      name,
      from: 'b' as PeerId,
      payload: new Uint8Array(),
      untilMs: this.out.now + 1_000,
      isNew,
    };
    const question = { handler: 'x', path: [...path], instead: [...instead] };
    const onOutcome = (): void => void told.push(path.join());
    return this.#answers.want(asked, question, onOutcome, this.out);
  }

  reply(token: number): void {
    this.#answers.reply(token, REPLY, this.out);
  }
}

type Told = {
  readonly instead: readonly number[];
  readonly name: string;
  readonly isNew: boolean;
  readonly told: string[];
};

/** Paths are runs and tasks in turn: 1 is the origin's run, 20 a task of it, 3 the run of whoever has that. */
describe('OwnAnswers', () => {
  it('answers once, and not again for another task of the same run', () => {
    const peer = new Asked();
    expect(peer.want([1, 20, 3], { isNew: true })).to.equal(true);
    expect(peer.want([1, 21, 4])).to.equal(false);
    expect(peer.want([1, 20, 3, 22, 5])).to.equal(false);
    expect(peer.tokens).to.have.length(1);
  });

  it('reuses the result of the handler for a task that replaces an abandoned one', () => {
    const peer = new Asked();
    const told: string[] = [];
    peer.want([1, 20, 3], { isNew: true, told });
    expect(peer.want([1, 21, 4], { instead: [19], told })).to.equal(false);
    expect(peer.want([1, 21, 4], { instead: [19, 20], told })).to.equal(true);
    peer.reply(peer.tokens[0]!);
    expect(told).to.deep.equal(['1,20,3', '1,21,4']);
    expect(peer.want([1, 22, 5], { instead: [20], told }), 'that of 21 counts').to.equal(false);
    expect(peer.want([1, 22, 5], { instead: [20, 21], told })).to.equal(true);
    expect(told.at(-1)).to.equal('1,22,5');
    expect(peer.tokens).to.have.length(1);
  });

  it('answers once for each run that executes the same task', () => {
    const peer = new Asked();
    peer.want([1, 20, 3, 30, 5], { isNew: true });
    expect(peer.want([1, 20, 4, 40, 6])).to.equal(true);
    expect(peer.want([1, 20, 4, 41, 7]), 'both tasks of run 4 count').to.equal(false);
    expect(peer.want([1, 20, 8, 50, 9])).to.equal(true);
  });

  it('refuses a question that it may have answered before, and questions above its limit', () => {
    const peer = new Asked();
    expect(peer.want([1, 20, 3])).to.equal(false);
    for (const name of ['a', 'b', 'c', 'd', 'e']) peer.want([1, 20, 3], { isNew: true, name });
    expect(peer.tokens).to.have.length(4);
    expect([...peer.out.counts]).to.deep.equal([['broadcast.refusedQuestion', 1]]);
    peer.out.now = 1_000;
    expect(peer.want([1, 20, 3], { isNew: true, name: 'f' }), 'the others are over').to.equal(true);
    peer.reply(peer.tokens[0]!);
    expect(peer.out.counts.get('broadcast.strangeAnswer')).to.equal(1);
  });
});
