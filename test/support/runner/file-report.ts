import { inWords } from './summary.ts';

/** What came of the tests of one file. */
export interface FileReport {
  passed: number;
  failed: number;
  skipped: number;
  /** What the tests took, together. */
  ms: number;
  /** Title and reason of everything that failed. */
  readonly problems: string[];
}

export function newFileReport(): FileReport {
  return { passed: 0, failed: 0, skipped: 0, ms: 0, problems: [] };
}

/** One line, and what failed below it. */
export function describeFile(file: string, report: FileReport): string {
  const mark = report.failed === 0 ? 'ok  ' : 'FAIL';
  const line = `${mark} ${file}: ${inWords(report)} (${Math.round(report.ms)} ms)`;
  return [line, ...report.problems.map(indent)].join('\n');
}

export function indent(text: string): string {
  return text.replaceAll(/^/gm, '     ');
}

/** What is known of an error that was thrown in another process. */
type Reason = {
  readonly message: string;
  readonly name?: string;
  readonly stack?: string;
  /** In words. */
  readonly expected?: string;
  readonly actual?: string;
};

export function describeError({ name, message, stack, expected, actual }: Reason): string {
  const lines = [
    stack?.includes(message) ? stack : `${name ?? 'Error'}: ${message}\n${stack ?? ''}`,
  ];
  if (expected !== undefined || actual !== undefined) {
    lines.push(`expected: ${expected}`, `actual: ${actual}`);
  }
  return lines.join('\n').trimEnd();
}
