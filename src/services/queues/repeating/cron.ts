import { Cron } from 'croner';
import { describe } from '../../../kit/checks.ts';
import { messageOf } from '../../../kit/errors.ts';
import { checks, invalid } from '../errors.ts';

const TEXT_BYTES_MAX = 256;

/** The occurrences of a cron expression in a time zone. It reads no clock and sets no timer. */
export class Occurrences {
  readonly #cron: Cron;

  /** Throws `invalid-argument`. */
  constructor({ cron, timeZone }: { readonly cron: string; readonly timeZone: string }) {
    checks.text('cron', cron, TEXT_BYTES_MAX);
    checkTimeZone(checks.text('timeZone', timeZone, TEXT_BYTES_MAX));
    const refusal = (why: string): Error =>
      invalid(
        `cron must be an expression such as "0 9 * * MON-FRI", got ${describe(cron)}: ${why}`,
      );
    // The library would take this for a single date.
    if (cron.includes(':')) throw refusal('it has a colon');
    try {
      // With this rule, "30 2,14 * * *" also runs once on the days when the clocks change.
      const options = { mode: '5-or-6-parts', fixedTimeRule: 'no-wildcard' } as const;
      this.#cron = new Cron(cron, { ...options, timezone: timeZone });
    } catch (error) {
      const why = messageOf(error).replace(/^CronPattern: /, '');
      throw refusal(/\bparts\b/.test(why) ? 'it needs five fields, or six with seconds' : why);
    }
  }

  /** The first occurrence after this time; null if there is none. */
  after(atMs: number): number | null {
    return this.#cron.nextRun(new Date(atMs))?.getTime() ?? null;
  }

  /** The last occurrences up to this time, latest first. */
  upTo(atMs: number, count: number): number[] {
    return this.#cron.previousRuns(count, new Date(atMs + 1)).map(date => date.getTime());
  }
}

function checkTimeZone(timeZone: string): void {
  try {
    new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions();
  } catch {
    throw checks.refusal('timeZone', 'an IANA name such as "Europe/Berlin"', timeZone);
  }
}
