import { CollectionError, type CollectionErrorCode } from '../model/errors.ts';
import type { ImportFileOptions } from './options.ts';

const QUOTED_LENGTH_MAX = 60;
const PROBLEM_LENGTH_MAX = 300;

interface Details {
  readonly code?: CollectionErrorCode;
  readonly cause?: unknown;
  /** The option that resolves the problem, and a sentence on how to set it. */
  readonly advice?: readonly [option: keyof ImportFileOptions, text: string];
  readonly fields?: readonly string[];
}

/** Why a file was refused. `problem` and `option` let a page word the advice for its own controls. */
export class FileError extends CollectionError {
  /** The message without its advice to programmers. */
  readonly problem: string;
  /** The option of `importFile` that can resolve the problem, if there is one. */
  readonly option: keyof ImportFileOptions | null;
  /** The fields at fault, as far as they are known. */
  readonly fields: readonly string[];

  constructor(line: number | null, text: string, details: Details = {}) {
    const { code = 'invalid-file', advice, fields = [], ...rest } = details;
    const problem = (line === null ? '' : `line ${line}: `) + shorten(text, PROBLEM_LENGTH_MAX);
    const message = advice ? `${problem}: ${advice[1]}` : problem;
    super(code, message, line === null ? rest : { ...rest, line });
    this.problem = problem;
    this.option = advice?.[0] ?? null;
    this.fields = fields;
  }
}

/** Text of a file as a message shows it: short and on one line. */
export function quote(text: string): string {
  return `“${shorten(text, QUOTED_LENGTH_MAX)}”`;
}

/** Cuts out the middle, because validators put the received value before or after the cause. */
function shorten(text: string, lengthMax: number): string {
  const half = lengthMax / 2;
  const short = text.length > lengthMax ? `${text.slice(0, half)}…${text.slice(-half)}` : text;
  return short.replaceAll(/\p{Cc}+/gu, ' ').toWellFormed();
}
