/** A date, a time and an offset, and perhaps the name of a zone as `Temporal` writes it. */
const INSTANT =
  /^(\d{4})-(\d\d)-(\d\d)[T ](\d\d):(\d\d)(?::(\d\d)(?:[.,](\d+))?)? ?(?:Z|([+-])(\d\d)(?::?(\d\d))?)(?:\[[^\]]+\])*$/i;

/**
 * An ISO time with an offset as a text in UTC, whose order is that of the instants. Other texts are returned as they
 * are, so a plain date still compares with a time. Stored keys depend on this form: it must not change.
 */
export function inUtc(text: string): string {
  const match = INSTANT.exec(text);
  if (!match) return text;
  const part = (at: number): number => Number(match[at] ?? 0);
  const offset = (match[8] === '-' ? -1 : 1) * (60 * part(9) + part(10));
  // Browsers parse texts such as February 30 differently, but agree on this arithmetic.
  const time = new Date(0);
  time.setUTCFullYear(part(1), part(2) - 1, part(3));
  time.setUTCHours(part(4), part(5) - offset, part(6));
  // The year 10000 begins with a plus, which would sort before the digits.
  const whole = time.toISOString().slice(0, -'.000Z'.length).replace('+', ':');
  const digits = match[7] ?? '';
  let end = digits.length;
  while (digits[end - 1] === '0') end -= 1;
  return end === 0 ? whole : `${whole}.${digits.slice(0, end)}`;
}
