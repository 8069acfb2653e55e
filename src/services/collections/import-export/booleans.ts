/** True and false as spreadsheets, databases and people write them. */
export const BOOLEAN_WORDS: readonly (readonly [yes: string, no: string])[] = [
  ['true', 'false'],
  ['t', 'f'],
  ['yes', 'no'],
  ['y', 'n'],
  ['on', 'off'],
  ['1', '0'],
  ['x', '-'],
  // Czech
  ['pravda', 'nepravda'],
  ['ano', 'ne'],
  // Danish
  ['sand', 'falsk'],
  ['ja', 'nej'],
  // Dutch
  ['waar', 'onwaar'],
  ['ja', 'nee'],
  // Finnish
  ['tosi', 'epätosi'],
  ['kyllä', 'ei'],
  // French
  ['vrai', 'faux'],
  ['oui', 'non'],
  // German
  ['wahr', 'falsch'],
  ['ja', 'nein'],
  // Hungarian
  ['igaz', 'hamis'],
  ['igen', 'nem'],
  // Italian
  ['vero', 'falso'],
  ['sì', 'no'],
  // Norwegian
  ['sann', 'usann'],
  ['ja', 'nei'],
  // Polish
  ['prawda', 'fałsz'],
  ['tak', 'nie'],
  // Portuguese
  ['verdadeiro', 'falso'],
  ['sim', 'não'],
  // Russian
  ['истина', 'ложь'],
  ['да', 'нет'],
  // Spanish
  ['verdadero', 'falso'],
  ['sí', 'no'],
  ['si', 'no'],
  // Swedish
  ['sant', 'falskt'],
  ['ja', 'nej'],
  // Turkish
  ['doğru', 'yanlış'],
  ['evet', 'hayır'],
];

/** In upper case, because the lower case of YANLIŞ depends on the language. */
const MEANINGS = new Map(
  BOOLEAN_WORDS.flatMap(([yes, no]): [string, boolean][] => [
    [yes.toUpperCase(), true],
    [no.toUpperCase(), false],
  ]),
);

/** Undefined if the text is no word for true or false. */
export function readBoolean(text: string): boolean | undefined {
  return MEANINGS.get(text.trim().toUpperCase());
}
