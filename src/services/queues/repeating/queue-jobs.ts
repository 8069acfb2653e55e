import { imported } from '../../../kit/errors.ts';
import { asService, reportOutsideWrite } from '../../../kit/transactions.ts';
import { sleep } from '../../../kit/waiting.ts';
import { trackWrite } from '../../../kit/writes.ts';
import type { CallOptions } from '../../../index.ts';
import { checkMajority } from '../administration.ts';
import { checkCall, checkName, prepareMessage } from '../arguments.ts';
import { Call } from '../call.ts';
import type { Definition } from '../definition.ts';
import { checks } from '../errors.ts';
import { CATCH_UP_MAX } from '../limits.ts';
import { JOB_PREFIX } from '../rows.ts';
import type { JobOptions, RepeatingJob, RepeatingJobs } from '../types.ts';
import type * as JobStore from './job-store.ts';
import type { TimekeeperPorts } from './timekeeper.ts';

const RELOAD_MS = 60_000;

/** The repeating jobs of a queue. The code for cron expressions is loaded with the first job. */
export class QueueJobs implements RepeatingJobs {
  readonly #definition: Definition;

  constructor(definition: Definition) {
    this.#definition = definition;
  }

  async set(name: string, options: JobOptions): Promise<void> {
    reportOutsideWrite('queue.repeating.set', { options });
    return trackWrite(this.#definition.ring, async () => {
      const definition = this.#definition;
      const call = new Call(definition.ring, options);
      const { cron, timeZone = 'UTC', catchUp = 1, key = name } = options;
      const content = { subject: checkName('name', name), body: options.body };
      const { body } = prepareMessage(definition.ring, content, { key }).message;
      checks.integer('catchUp', catchUp, [0, CATCH_UP_MAX]);
      checkMajority(definition.ring, 'a change of repeating jobs');
      const [{ putJob }] = await call.wait(() => Promise.all([this.#load(), definition.open()]));
      await putJob(definition, { name, cron, timeZone, catchUp, body, key }, call.options);
    });
  }

  async list(options: CallOptions = {}): Promise<RepeatingJob[]> {
    const call = new Call(this.#definition.ring, options);
    const { listJobs } = await call.wait(() => this.#load());
    return listJobs(this.#definition, call.options);
  }

  async remove(name: string, options: CallOptions = {}): Promise<boolean> {
    reportOutsideWrite('queue.repeating.remove', { options });
    const { ring, control } = this.#definition;
    const sortKey = JOB_PREFIX + checkName('name', name);
    checkCall(options);
    checkMajority(ring, 'a change of repeating jobs');
    return trackWrite(
      this.#definition.ring,
      asService(ring).transaction(async tx => {
        const rows = tx.partition(control);
        if ((await rows.get(sortKey)) === undefined) return false;
        rows.delete(sortKey);
        return true;
      }, options),
    );
  }

  #load(): Promise<typeof JobStore> {
    return this.#definition.ring.environment.external(imported(import('./job-store.ts')));
  }
}

/** Sends the messages of a queue's jobs until the signal fires. */
export async function runJobs(ports: TimekeeperPorts): Promise<void> {
  const { environment } = ports.sender.definition.ring;
  while (!ports.signal.aborted) {
    const loaded = await environment
      .external(imported(import('./timekeeper.ts')))
      .catch(ports.onError);
    if (loaded) return new loaded.Timekeeper(ports).run();
    await sleep(environment, RELOAD_MS, ports.signal);
  }
}
