import type { PeerId } from '../kernel/machine.ts';
import type { RingState } from '../ring/ring-state.ts';
import type { Delivery } from '../routing/router.ts';
import type { Courier, Errand } from './courier.ts';
import type { MailSend } from './mail-message.ts';
import type { MessagingOut, MessagingRouter, OnResult } from './messaging-contract.ts';
import { originOf } from './origin.ts';
import { Repeats, type RepeatsConfig } from './repeats.ts';

/**
 * Messages to a peer by its id: sent at least once, delivered at most once to a run of the other peer, and
 * acknowledged by it. No order is promised between messages that are not awaited.
 */
export class Mailbox {
  readonly #ring: RingState;
  readonly #router: MessagingRouter;
  readonly #courier: Courier;
  readonly #repeats: Repeats;

  constructor(ring: RingState, router: MessagingRouter, courier: Courier, repeats: RepeatsConfig) {
    this.#ring = ring;
    this.#router = router;
    this.#courier = courier;
    this.#repeats = new Repeats(repeats);
  }

  send(
    mail: { readonly peer: PeerId; readonly payload: Uint8Array; readonly number: number },
    timeoutMs: number,
    onResult: OnResult,
    out: MessagingOut,
  ): void {
    const { peer, payload, number } = mail;
    const { incarnation } = this.#ring.self;
    const message: MailSend = { type: 'mail.send', to: peer, incarnation, number, payload };
    const fail = (reason: 'unknown' | 'absent' | 'silent' | 'busy', text: string) =>
      onResult({ type: 'mailFailed', reason, text });
    const errand: Errand = {
      peer,
      deadlineMs: out.now + timeoutMs,
      isSingle: false,
      payload: () => message,
      onAnswer: answer => {
        if (answer.type === 'mail.sendOk') onResult({ type: 'delivered' });
        else if (answer.type === 'mail.failed') fail('silent', answer.reason);
        else return 'wait'; // Not a valid answer to this message: the sender is at fault.
        return 'done';
      },
      onEnd: reason => fail(reason, ''),
    };
    if (!this.#courier.carry(errand, out)) fail('busy', '');
  }

  onDelivery(delivery: Delivery<MailSend>, out: MessagingOut): void {
    const { payload: mail, trail, request } = delivery;
    const from = originOf(delivery, this.#ring);
    const standing = this.#repeats.note(from, mail.incarnation, mail.number);
    if (standing === 'stale') {
      out.count('mail.stale');
      const failed = { type: 'mail.failed', reason: 'stale', text: '' } as const;
      return this.#router.answer({ trail, request, payload: failed });
    }
    if (standing === 'new') {
      out.emit({ type: 'message.received', from, payload: mail.payload });
    } else out.count('mail.repeat');
    this.#router.answer({ trail, request, payload: { type: 'mail.sendOk' } });
  }
}
