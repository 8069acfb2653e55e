/** A row of the tables that are measured. */
export type Task = {
  readonly id: string;
  readonly owner: string;
  readonly title: string;
  readonly due: string;
  readonly done: boolean;
};

export const WORDS: readonly string[] = [
  'water',
  'plants',
  'rent',
  'milk',
  'letters',
  'garden',
  'train',
  'bread',
  'winter',
];

export const OWNER_COUNT = 20;

export const idOf = (number: number): string => `task ${number}`;
export const ownerOf = (number: number): string => `owner ${number % OWNER_COUNT}`;

/** The same task for the same number. */
export function taskOf(number: number): Task {
  const word = (shift: number): string => WORDS[(number >> shift) % WORDS.length] ?? '';
  const day = String(1 + (number % 28)).padStart(2, '0');
  return {
    id: idOf(number),
    owner: ownerOf(number),
    title: `${word(0)} ${word(3)} ${word(6)} ${number}`,
    due: `2027-${String(1 + (number % 12)).padStart(2, '0')}-${day}`,
    done: number % 3 === 0,
  };
}

export const tasksOf = (count: number): Task[] =>
  Array.from({ length: count }, (_, i) => taskOf(i));
