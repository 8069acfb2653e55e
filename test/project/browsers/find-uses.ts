import { join } from 'node:path';
import { SyntaxKind, type Identifier, type Node, type SourceFile } from 'typescript/ast';
import * as is from 'typescript/ast/is';
import { API, SymbolFlags, type Checker, type Symbol, type Type } from 'typescript/sync';
import { fromRoot, ROOT } from '../../support/runner/files.ts';
import { TextFeatures } from './text-features.ts';

/** What a source file needs. */
export interface Uses {
  /** Paths of MDN's data. */
  readonly features: ReadonlySet<string>;
  /** The relative paths of its imports, without those of types. */
  readonly imports: readonly string[];
}

const LIBRARY = /\/lib\.[\w.]+\.d\.ts$/;

const globalPaths = (name: string): string[] => [
  `api.${name}`,
  `api.Window.${name}`,
  `javascript.builtins.${name}`,
];

/** The text of a template without its expressions. */
function literalText(node: Node): string {
  if (is.isNoSubstitutionTemplateLiteral(node) || is.isStringLiteral(node)) return node.text;
  if (!is.isTemplateExpression(node)) return '';
  return [node.head.text, ...node.templateSpans.map(span => span.literal.text)].join('$');
}

/** Finds features among a given set. Types decide, so that a `databases` of our own is not that of IndexedDB. */
class Finder {
  readonly #checker: Checker;
  readonly #wanted: ReadonlySet<string>;
  /** The last parts of the wanted paths. Only such names are worth a question to the compiler. */
  readonly #names: ReadonlySet<string>;
  readonly #texts: TextFeatures;
  #features = new Set<string>();
  #imports: string[] = [];
  /** Each name of a member with its receiver. The compiler is asked for all of a file at once. */
  #accesses: [name: Identifier, receiver: Node][] = [];

  constructor(checker: Checker, wanted: ReadonlySet<string>) {
    const paths = [...wanted].filter(path => /^(api|javascript\.builtins)(\.\w+){1,2}$/.test(path));
    this.#checker = checker;
    this.#wanted = wanted;
    this.#names = new Set(paths.map(path => path.replace(/.*\./, '')));
    this.#texts = new TextFeatures(wanted);
  }

  usesOf(file: SourceFile): Uses {
    [this.#features, this.#imports, this.#accesses] = [new Set(), [], []];
    this.#visit(file);
    const names = this.#accesses.map(([name]) => name);
    const members = names.length > 0 ? this.#checker.getSymbolAtLocation(names) : [];
    for (const [i, [, receiver]] of this.#accesses.entries()) this.#onMember(members[i], receiver);
    return {
      features: this.#features,
      imports: this.#imports.filter(path => path.startsWith('.')),
    };
  }

  #visit(node: Node): void {
    const isType = is.isTypeNode(node) && !is.isExpressionWithTypeArguments(node);
    if (isType || is.isInterfaceDeclaration(node)) return;
    if (is.isImportDeclaration(node) || is.isExportDeclaration(node)) {
      const path = /^\w+ (?!type )[^']*'(.+)'/.exec(node.getText())?.[1];
      return void (path && this.#imports.push(path));
    }
    if (is.isIdentifier(node)) return this.#onIdentifier(node);
    if (is.isPropertyAccessExpression(node)) {
      if (is.isIdentifier(node.name)) this.#onAccess(node.name, node.expression);
      return this.#visit(node.expression);
    }
    if (is.isCallExpression(node) && node.expression.kind === SyntaxKind.ImportKeyword) {
      this.#imports.push(literalText(node.arguments[0]!));
    } else if (is.isObjectBindingPattern(node)) {
      for (const element of node.elements) {
        this.#onBinding((element.propertyName ?? element.name)!, node);
      }
    } else if (is.isForOfStatement(node) && node.awaitModifier) {
      this.#addMember(node.expression, '@@asyncIterator');
    } else if (is.isTaggedTemplateExpression(node)) {
      this.#add(this.#texts.inMarkup(node.tag.getText(), literalText(node.template)));
    } else this.#add(this.#texts.inString(literalText(node)));
    node.forEachChild(child => this.#visit(child));
  }

  /** Finds the globals of TypeScript's library, and those that the source declares with `declare const`. */
  #onIdentifier(node: Identifier): void {
    const { text, parent } = node;
    if (!globalPaths(text).some(path => this.#wanted.has(path))) return;
    if ('name' in parent && parent.name === node && !is.isShorthandPropertyAssignment(parent)) {
      return;
    }
    const declaration = this.#checker.resolveName(text, SymbolFlags.Value, node)?.valueDeclaration;
    const isDeclared = node.getSourceFile().text.includes(`declare const ${text}:`);
    if (isDeclared || declaration?.path.endsWith('.d.ts')) this.#add(globalPaths(text));
  }

  #onAccess(name: Identifier, receiver: Node): void {
    if (is.isIdentifier(receiver)) {
      const owner = receiver.text;
      this.#add([`api.${owner}.${name.text}_static`, `javascript.builtins.${owner}.${name.text}`]);
      if (['globalThis', 'window', 'self'].includes(owner)) this.#add(globalPaths(name.text));
    }
    if (this.#names.has(name.text)) this.#accesses.push([name, receiver]);
  }

  #onBinding(name: Node, pattern: Node): void {
    if (!is.isIdentifier(name) || !this.#names.has(name.text)) return;
    const type = this.#checker.getTypeAtLocation(pattern);
    this.#onMember(type && this.#checker.getPropertyOfType(type, name.text), pattern);
  }

  #onMember(member: Symbol | undefined, receiver: Node): void {
    const declaration = member?.declarations.find(({ path }) => LIBRARY.test(path));
    if (!member || !declaration) return;
    // TypeScript declares many members of the DOM in mixins, which MDN lists under each interface.
    if (declaration.path.endsWith('/lib.dom.d.ts')) return this.#addMember(receiver, member.name);
    const owner =
      member.getParent()?.name.replaceAll(/^Readonly|Constructor$|(?<=Iterator)Object$/g, '') ?? '';
    const owners = /\dArray$/.test(owner) ? [owner, 'TypedArray'] : [owner];
    this.#add(owners.map(each => `javascript.builtins.${each}.${member.name}`));
  }

  #addMember(receiver: Node, name: string): void {
    this.#add(
      this.#namesOf(this.#checker.getTypeAtLocation(receiver)).map(owner => `api.${owner}.${name}`),
    );
  }

  /** The names of a type, of its parts and of its bases. Our own classes count only through their bases. */
  #namesOf(given: Type | undefined): string[] {
    const type = given && this.#checker.getApparentType(given);
    if (!type) return [];
    if (type.isUnionType() || type.isIntersectionType()) {
      return type.getTypes().flatMap(part => this.#namesOf(part));
    }
    const symbol = type.getSymbol();
    const declared = type.isTypeReference() ? type.getTarget() : type;
    const bases = declared.isClassOrInterface() ? this.#checker.getBaseTypes(declared) : [];
    const own = symbol?.declarations.some(({ path }) => LIBRARY.test(path)) ? [symbol.name] : [];
    return [...own, ...bases.flatMap(base => this.#namesOf(base))];
  }

  #add(paths: Iterable<string>): void {
    for (const path of paths) if (this.#wanted.has(path)) this.#features.add(path);
  }
}

/** Reads the files of `tsconfig.json` in this folder. The keys of the result are paths from the project's root. */
export function findUses(wanted: ReadonlySet<string>): Map<string, Uses> {
  const api = new API({ cwd: ROOT });
  try {
    const config = join(import.meta.dirname, 'tsconfig.json');
    const { program, checker, parsedCommandLine } = api
      .createSnapshot({ openProjects: [config] })
      .getConfiguredProject(config)!;
    const finder = new Finder(checker, wanted);
    return new Map(
      parsedCommandLine.fileNames.map(file => [
        fromRoot(file),
        finder.usesOf(program.getSourceFile(file)!),
      ]),
    );
  } finally {
    api.close();
  }
}
