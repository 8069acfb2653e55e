import { timeText } from './terminal.ts';

/** Writes a line of the running peer's log. */
export function log(line: string): void {
  console.log(`${timeText(Date.now())} ${line}`);
}
