import { expect } from 'chai';
import { receiptsName } from '../../../src/services/collections/remote/gateway-side.ts';
import { Club, text, type Post } from './club.ts';
import { RawClient } from './raw-client.ts';

const hex = (number: number, length: number): string => number.toString(16).padStart(length, '0');

/** The batch of a run of a script: each has a new outbox, and counts its actions from 1. */
function batchOf(raw: RawClient, run: number, { atMs = run, number = 1 } = {}) {
  const counted = { writer: hex(run, 16), number, position: number, atMs };
  const row = text('now', raw.id, { text: `${run}.${number}` });
  return { ...raw.batch('comments', 'put', row, counted), browser: hex(run, 24) };
}

async function openScript(club: Club, post: Post) {
  const { keys, client } = await club.admit('writer');
  const raw = await RawClient.open(club, post, keys);
  const run = async (from: number, to: number): Promise<void> => {
    for (let at = from; at <= to; at++) {
      expect(await raw.decide(batchOf(raw, at))).to.equal('committed');
    }
  };
  const isKept = async (at: number): Promise<boolean> => {
    const name = receiptsName(`${client.device}/${hex(at, 24)}`);
    return (await post.ring.partition(name).range({ limit: 1 })).entries.length > 0;
  };
  return { raw, run, isKept };
}

describe('the receipts of a device', () => {
  it('are kept for 32 outboxes, and a write whose receipt was dropped never commits again', () =>
    Club.run(async (club, post) => {
      const { raw, run, isKept } = await openScript(club, post);
      expect(await raw.decide(batchOf(raw, 1_000, { atMs: 2 ** 50 })), 'a wrong clock').to.equal(
        'committed',
      );
      await run(1, 180);
      const kept = await Promise.all(Array.from({ length: 180 }, (_, at) => isKept(at + 1)));
      expect(kept.filter(Boolean).length + Number(await isKept(1_000))).to.equal(32);
      // The first is no longer listed, and the other one is.
      for (const at of [1, 100]) {
        expect(await raw.decide(batchOf(raw, at)), `run ${at}`).to.equal('outcome-unknown');
      }
      expect(await raw.decide(batchOf(raw, 180))).to.equal('committed');
      expect(await raw.decide(batchOf(raw, 100, { number: 2 })), 'a new action').to.equal(
        'committed',
      );
      await raw.decide(batchOf(raw, 100));
      expect((await post.db.comments.get('now'))?.text).to.equal('100.2');
      await post.gateway.people.remove(raw.id);
      expect(await raw.decide(batchOf(raw, 1)), 'after a removal').to.equal('outcome-unknown');
    }));

  it('stay for a process that keeps writing', () =>
    Club.run(async (club, post) => {
      const { raw, run, isKept } = await openScript(club, post);
      for (let at = 1; at <= 40; at += 4) {
        await raw.decide(batchOf(raw, 1_000, { number: at, atMs: at }));
        await run(at, at + 3);
        expect(await isKept(1_000)).to.equal(true);
      }
    }));
});
