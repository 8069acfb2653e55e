/*
 * Goal: a killed server loses no acknowledged record. Method: three runners pipeline seeded appends, trims and
 * replacements, and the process is killed at a seeded acknowledgement. After the restart, each log must be in the state
 * after its last acknowledged request, or after one that was under way.
 */

import assert from 'node:assert/strict';
import { it } from 'node:test';
import { startSignalingProcess } from '../../../scripts/signaling-process.ts';
import { RECORD_BYTES_MAX } from '../../../src/runtime/vault/frames.ts';
import { builtSignaling, temporaryFolder } from '../../support/runner/built.ts';
import { long } from '../../support/scale.ts';
import { Disconnected, helloOf, recordOf, VaultClient } from '../../../scripts/lab/vault-client.ts';

const KILL_COUNT = 100;
const script = await builtSignaling();

/** The records from number `first` on. The server may still have earlier ones. */
type Log = { readonly first: number; readonly records: readonly Uint8Array[] };

const draw = (seed: string, bound: number): number => recordOf(seed, 4).readUInt32BE() % bound;

class Writer {
  /** The acknowledged state, and those after each request under way. */
  states: { readonly log: Log; readonly kind?: string }[] = [{ log: { first: 1, records: [] } }];

  async verify(tab: VaultClient): Promise<void> {
    const { first, last, records } = await tab.load();
    const state = this.states.find(
      ({ log }) =>
        first <= log.first &&
        last === log.first + log.records.length - 1 &&
        log.records.every(
          (record, i) => Buffer.compare(record, records[log.first - first + i]!) === 0,
        ),
    );
    assert.ok(state, `the log of records ${first} to ${last} is in none of the possible states`);
    this.states = [state];
  }

  async write(tab: VaultClient, seed: string): Promise<void> {
    const { first, records } = this.states.at(-1)!.log;
    const record = recordOf(seed, 1 + draw(`${seed} size`, RECORD_BYTES_MAX));
    const choice = draw(seed, 10);
    if (records.length === 0 || choice === 0) {
      this.states.push({ kind: 'replace', log: { first: 1, records: [record] } });
      await tab.replace(record);
    } else if (choice < 3) {
      const count = records.length >> 1;
      this.states.push({
        kind: 'trim',
        log: { first: first + count, records: records.slice(count) },
      });
      await tab.ask({ type: 'trim', first: first + count });
    } else {
      this.states.push({ kind: 'append', log: { first, records: [...records, record] } });
      await tab.append(first + records.length, record, {
        beginsSegment: choice < 6,
        isDurable: choice % 2 === 0,
      });
    }
    this.states.shift();
  }
}

// vault-lock.test.ts kills a server after an append, and vault-steps.test.ts at each step of a replacement.
long(it)(
  `loses no acknowledged record in ${KILL_COUNT} kills`,
  { timeout: KILL_COUNT * 10_000 },
  async t => {
    const args = ['--vaults', temporaryFolder()];
    const writers = [new Writer(), new Writer(), new Writer()];
    const interrupted: (string | undefined)[] = [];
    for (let round = 0; round <= KILL_COUNT; round++) {
      const server = await startSignalingProcess({ port: 0, host: '127.0.0.1', script, args });
      t.after(() => server.stop());
      const tabs = await Promise.all(
        writers.map((_, i) => VaultClient.join(server, helloOf(`${i}`))),
      );
      await Promise.all(writers.map((writer, i) => writer.verify(tabs[i]!)));
      if (round === KILL_COUNT) break;
      let leftCount = 1 + draw(`kill ${round}`, 40);
      const keepWriting = async (lane: number): Promise<void> => {
        for (let step = 0; step < 100; step++) {
          await writers[lane % 3]!.write(tabs[lane % 3]!, `${round} ${lane} ${step}`);
          if (--leftCount === 0) process.kill(server.pid, 'SIGKILL');
        }
      };
      await Promise.all(
        Array.from({ length: 12 }, (_, lane) => assert.rejects(keepWriting(lane), Disconnected)),
      );
      assert.equal(await server.ended, 'SIGKILL');
      interrupted.push(...writers.flatMap(({ states }) => states.slice(1).map(({ kind }) => kind)));
    }
    assert.deepEqual(new Set(interrupted), new Set(['append', 'trim', 'replace']));
  },
);
