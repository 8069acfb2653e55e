/** A constant whose type is a Valibot schema or a list of them, up to the end of its statement. */
const SCHEMA_CONSTANT = /^((?:export )?declare const \w+: )((?:readonly \[)?v\..*(?:\n[ }].*)*)/gm;

/** An opening or closing bracket of type arguments, and the text in which such a character is none. */
const TOKEN = /\/\*[^]*?\*\/|"(?:[^"\\]|\\.)*"|=>|[\w.]*<|>|\s+|[^]/g;

/** Shorter types are cheaper to repeat than to name. */
const FOLD_CHARS_MIN = 60;

/**
 * Names each schema type of a declaration file once. The compiler spells an inferred type out wherever it is used, so a
 * message is repeated in every list and every message that contains it. The types themselves stay the same.
 */
export function foldSchemas(declarations: string): string {
  const names = new Map<string, string>();
  const nameOf = (type: string): string => {
    if (!type.startsWith('v.') || type.length < FOLD_CHARS_MIN) return type;
    const name = names.get(type) ?? `FoldedSchema${names.size}`;
    names.set(type, name);
    return name;
  };
  const folded = declarations.replaceAll(
    SCHEMA_CONSTANT,
    (_, start: string, type: string) => start + fold(type, nameOf),
  );
  if (names.size === 0) return declarations;
  const aliases = Array.from(names, ([type, name]) => `type ${name} = ${type};\n`);
  // Without this statement a declaration file exports all its names.
  const end = /^export \{\};$/m.test(folded) ? '' : 'export {};\n';
  return folded + aliases.join('') + end;
}

/** Replaces the generic types in a type from the inside out, and drops comments. */
function fold(type: string, replace: (generic: string) => string): string {
  const outer: string[] = [];
  let text = '';
  for (const [token] of type.matchAll(TOKEN)) {
    if (token.endsWith('<')) {
      outer.push(text);
      text = token;
    } else if (token === '>') text = `${outer.pop() ?? ''}${replace(`${text}>`)}`;
    else if (/^(\s|\/\*)/.test(token)) text = `${text.trimEnd()} `;
    else text += token;
  }
  return text;
}
