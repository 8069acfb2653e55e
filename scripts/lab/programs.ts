import { existsSync } from 'node:fs';

const PREFIX = 'not installed: ';

/** The option `skip` of a test that needs these programs, which are missing. False if there are none. */
export function skipWithout(...missing: string[]): string | false {
  return missing.length > 0 && PREFIX + missing.join(', ');
}

/**
 * Whether a test that was skipped for this reason counts as failed. Where `.ci/run` can install every program, a missing
 * one is a fault of the run, and would silently leave features untested.
 */
export function isSkipFailure(reason: string): boolean {
  const canInstall =
    process.getuid?.() === 0 &&
    existsSync('/etc/debian_version') &&
    !existsSync('/run/systemd/system');
  return reason.startsWith(PREFIX) && process.env['CI'] === 'true' && canInstall;
}
