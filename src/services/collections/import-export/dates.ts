import type { Doubt } from './doubt.ts';
import type { Known } from './numbers.ts';

const LENGTH_MAX = 80;

const TIME =
  /^(\d{1,2}):([0-5]\d)(:[0-5]\d(?:\.\d+)?)?\s*(?:([ap])\.?m\.?)?\s*(z|utc|[+-]\d\d(?::?\d\d)?)?$/i;
const YEAR_FIRST = /^(\d{4})([-/.])(\d{1,2})\2(\d{1,2})$/;
const YEAR_LAST = /^(\d{1,2})([-/.]) ?(\d{1,2})\2 ?(\d{4}|\d\d)$/;
const DAY_AND_NAME = /^(\d{1,2})(?:st|nd|rd|th)?[-/. ]+(\p{L}+)[-/., ]+(\d{4}|\d\d)$/u;
const NAME_AND_DAY = /^(\p{L}+)[-/. ]+(\d{1,2})(?:st|nd|rd|th)?[-/, ]+(\d{4}|\d\d)$/u;
const WEEKDAY = /^(?:mon|tues?|wed(?:nes)?|thu(?:rs)?|fri|sat(?:ur)?|sun)(?:day)?,? +/i;

export interface DateFormat {
  readonly dayFirst: Known<boolean> | null;
  readonly yearsFrom: number | undefined;
}

export interface DateReading {
  /** `YYYY-MM-DD`. */
  readonly day: string;
  /** `hh:mm`, with seconds and zone if the cell has them. */
  readonly time: string | null;
  readonly doubt: Doubt | undefined;
}

/** Whether this date proves that the day comes first. Null if it allows both orders, or is not a date. */
export function dayFirstOf(text: string): boolean | null {
  if (text.length > LENGTH_MAX || !/^\d\d?[-/.]/.test(text)) return null;
  const [, first, , second] = YEAR_LAST.exec(splitTime(text)[0]) ?? [];
  return Number(first) > 12 === Number(second) > 12 ? null : Number(first) > 12;
}

export function readDate(text: string, format: DateFormat): DateReading | null {
  if (text.length > LENGTH_MAX) return null;
  const [date, clock] = splitTime(text.normalize('NFKC').trim().replace(WEEKDAY, ''));
  const time = clock === undefined ? null : readTime(clock);
  const parts = partsOf(date, format);
  if (!parts || (clock !== undefined && time === null)) return null;
  let { year, doubt } = parts;
  if (year.length === 2) {
    const { yearsFrom = 2000 } = format;
    year = String(yearsFrom + ((Number(year) + 100 - (yearsFrom % 100)) % 100));
    const advice = ['yearsFrom', 'set the earliest year, such as { yearsFrom: 1950 }'] as const;
    if (format.yearsFrom === undefined) doubt ??= { problem: 'has a year of two digits', advice };
  }
  const day = [year, parts.month, parts.day].map(part => part.padStart(2, '0')).join('-');
  const parsed = new Date(`${day}T00:00:00Z`);
  // Browsers either refuse a day that the month lacks, or move it to the next month.
  if (Number.isNaN(parsed.getTime()) || !parsed.toISOString().startsWith(day)) return null;
  return { day, time, doubt };
}

/** A time of day in ISO 8601, with the precision and the zone that it is written with. */
export function readTime(text: string): string | null {
  const match = text.length > LENGTH_MAX ? null : TIME.exec(text.trim());
  if (!match) return null;
  const [, hours, minutes, seconds = '', half, zone = ''] = match;
  if (Number(hours) > (half ? 12 : 23)) return null;
  const hour = half ? (Number(hours) % 12) + (/p/i.test(half) ? 12 : 0) : Number(hours);
  const offset = /\d/.test(zone)
    ? `${zone.slice(0, 3)}:${zone.length > 3 ? zone.slice(-2) : '00'}`
    : zone && 'Z';
  return `${String(hour).padStart(2, '0')}:${minutes}${seconds}${offset}`;
}

/** The time as written, and with zero seconds added or removed: validators insist on one form or the other. */
export function formsOfTime(time: string): readonly string[] {
  const short = time.replace(/^(\d\d:\d\d):00(?:\.0+)?(?![.\d])/, '$1');
  return [...new Set([time, short, short.replace(/^\d\d:\d\d(?!:)/, '$&:00')])];
}

function splitTime(text: string): readonly [date: string, time?: string] {
  const match = /(?:T|,? +)(\d{1,2}:.*)$/.exec(text);
  return match ? [text.slice(0, match.index), match[1] ?? ''] : [text];
}

interface Parts {
  readonly year: string;
  readonly month: string;
  readonly day: string;
  readonly doubt?: Doubt | undefined;
}

function partsOf(date: string, { dayFirst }: DateFormat): Parts | null {
  const iso = YEAR_FIRST.exec(date);
  if (iso) return { year: iso[1] ?? '', month: iso[3] ?? '', day: iso[4] ?? '' };
  const named = DAY_AND_NAME.exec(date.replace(NAME_AND_DAY, '$2 $1 $3'));
  if (named) return { year: named[3] ?? '', month: monthOf(named[2] ?? ''), day: named[1] ?? '' };
  const [, first = '', separator, second = '', year] = YEAR_LAST.exec(date) ?? [];
  if (year === undefined) return null;
  const proven = dayFirstOf(date);
  // No country writes the month first with points.
  const isSettled = separator === '.' || Number(first) === Number(second);
  const isDayFirst = proven ?? dayFirst?.value ?? (isSettled ? true : null);
  const [day, month] = isDayFirst === false ? [second, first] : [first, second];
  let doubt: Doubt | undefined;
  if (isDayFirst === null) {
    const advice = ['dayFirst', 'set { dayFirst: true } or { dayFirst: false }'] as const;
    doubt = { problem: 'may begin with the day or the month', advice };
  } else if (dayFirst && dayFirst.value !== isDayFirst) {
    doubt = { problem: `has day and month in a different order than ${dayFirst.source}` };
  }
  return { year, month, day, doubt };
}

const LANGUAGES = ['en', 'de', 'fr', 'es', 'it', 'nl', 'pt'];
let monthNames: readonly (readonly string[])[] | undefined;

/** The number of the only month whose name starts like this; 0 if there is none. */
function monthOf(name: string): string {
  monthNames ??= LANGUAGES.map(language => {
    const format = new Intl.DateTimeFormat(language, { month: 'long', timeZone: 'UTC' });
    return Array.from({ length: 12 }, (_, at) => format.format(Date.UTC(2000, at)).toLowerCase());
  });
  const start = name.toLowerCase().replace(/^mrz$|^mrt$/, 'mar');
  const months = new Set(
    monthNames.flatMap(names => names.flatMap((one, at) => (one.startsWith(start) ? at + 1 : []))),
  );
  return start.length >= 3 && months.size === 1 ? String([...months][0]) : '0';
}
