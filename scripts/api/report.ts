import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, posix } from 'node:path';
import type { Node, SourceFile } from 'typescript/ast';
import * as is from 'typescript/ast/is';
import { API, SymbolFlags, type Project, type Symbol } from 'typescript/sync';
import { ROOT } from '../root.ts';

/** The checked-in report. */
export const REPORT_PATH = join(ROOT, 'api-report.txt');

const CORE = /\/types\/(kernel|ring|routing|messaging|replication|transaction|peer|runtime)\//;
const COMMENT = /\/\*[^]*?\*\//g;

const TOP_LEVEL =
  SymbolFlags.Class |
  SymbolFlags.Interface |
  SymbolFlags.TypeAlias |
  SymbolFlags.Function |
  SymbolFlags.BlockScopedVariable;

/** The declarations of the entry points, and of the types that they name. */
class Report {
  readonly #project: Project;
  readonly #folder: string;
  readonly #seen = new Set<number>();
  /** Types that an exported declaration names. They belong to the API, also if no entry exports them. */
  readonly #named: Symbol[] = [];

  constructor(project: Project, folder: string) {
    this.#project = project;
    this.#folder = folder.toLowerCase();
  }

  text(entries: ReadonlyMap<string, SourceFile>): string {
    const sections = Array.from(entries, ([name, file]) => section(name, this.#exportsOf(file)));
    const others = new Set<string>();
    // Describing a type may append further ones.
    for (const symbol of this.#named) {
      if (!this.#seen.has(symbol.id)) others.add(this.#describe(symbol));
    }
    return [...sections, section('Types that are only named', [...others].toSorted())].join('\n');
  }

  #exportsOf(file: SourceFile): string[] {
    const { checker } = this.#project;
    const module = checker.getSymbolAtLocation(file);
    if (!module) throw new Error(`${file.fileName} is not a module`);
    const exported = checker.getExportsOfModule(module).toSorted(byName);
    return exported.map(alias => {
      const symbol = this.#resolve(alias);
      const isNew = !this.#seen.has(symbol.id);
      const declaration = isNew ? this.#describe(symbol) : '';
      const kind =
        symbol.flags & SymbolFlags.Value && !isTypeOnly(alias, this.#project) ? '' : 'type ';
      return `export ${kind}{ ${alias.name} };${declaration && `\n${declaration}`}`;
    });
  }

  #describe(symbol: Symbol): string {
    this.#seen.add(symbol.id);
    const nodes = this.#ownNodes(symbol);
    const names: Node[] = [];
    const visit = (node: Node): void => {
      if (is.isIdentifier(node)) names.push(node);
      // Most constructors are called only by the library, and name its inner parts.
      if (!is.isConstructorDeclaration(node)) node.forEachChild(visit);
    };
    for (const node of nodes) visit(node);
    for (const found of names.length > 0 ? this.#project.checker.getSymbolAtLocation(names) : []) {
      const named = found && this.#resolve(found);
      if (named && this.#belongsToApi(named)) this.#named.push(named);
    }
    return nodes.map(textOf).join('\n');
  }

  #ownNodes(symbol: Symbol): Node[] {
    const own = symbol.declarations.filter(({ path }) =>
      path.toLowerCase().startsWith(this.#folder),
    );
    return own.flatMap(handle => handle.resolve(this.#project) ?? []);
  }

  #belongsToApi(symbol: Symbol): boolean {
    if (!(symbol.flags & TOP_LEVEL) || this.#ownNodes(symbol).length === 0) return false;
    // The simulator shows the machines of the core and the schemas of its messages. They may change.
    const isValue = (symbol.flags & SymbolFlags.Value) !== 0;
    return !isValue || !symbol.declarations.some(({ path }) => CORE.test(path));
  }

  #resolve(symbol: Symbol): Symbol {
    return symbol.flags & SymbolFlags.Alias
      ? this.#project.checker.getAliasedSymbol(symbol)
      : symbol;
  }
}

function isTypeOnly(alias: Symbol, project: Project): boolean {
  const node = alias.declarations[0]?.resolve(project);
  if (!node || !is.isExportSpecifier(node)) return false;
  const statement = node.parent.parent;
  return node.isTypeOnly || (is.isExportDeclaration(statement) && statement.isTypeOnly);
}

function byName(a: Symbol, b: Symbol): number {
  return a.name < b.name ? -1 : 1;
}

/** Without comments and paths, so that only a change of a signature changes the report. */
function textOf(node: Node): string {
  const text = node.getSourceFile().text.slice(node.pos, node.end).replaceAll(COMMENT, '');
  return `${is.isVariableDeclaration(node) ? 'const' : ''}${text}`
    .replaceAll(/import\(["']\.[^)]*\)\./g, '')
    .replace(/^\s*(export )?(declare )?/, '')
    .replaceAll(/^\s*(#private;)?\n/gm, '')
    .replaceAll('    ', '  ');
}

function section(title: string, declarations: readonly string[]): string {
  return `// ${title}\n\n${declarations.join('\n\n')}\n`;
}

/** The report of the declarations in `typesFolder`, which a build has written. */
export function apiReport(typesFolder: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'tabring-api-'));
  const api = new API({ cwd: folder });
  try {
    const types = join(folder, 'dist/types');
    cpSync(typesFolder, types, { recursive: true });
    symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'), 'junction');
    const entries = entryFiles();
    const config = join(folder, 'tsconfig.json');
    const compilerOptions = { module: 'preserve', types: [] };
    writeFileSync(config, JSON.stringify({ compilerOptions, files: [...entries.values()] }));
    const project = api.createSnapshot({ openProjects: [config] }).getConfiguredProject(config);
    if (!project) throw new Error('TypeScript could not open the declarations');
    const files = Array.from(entries, ([name, path]): [string, SourceFile] => {
      const file = project.program.getSourceFile(join(folder, path));
      if (!file) throw new Error(`${name} has no declarations: ${path} is missing`);
      return [name, file];
    });
    return new Report(project, types).text(new Map(files));
  } finally {
    api.close();
    rmSync(folder, { recursive: true, force: true });
  }
}

function entryFiles(): Map<string, string> {
  const { exports } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as {
    exports: Record<string, string | { types: string }>;
  };
  return new Map(
    Object.entries(exports).flatMap(([path, target]): [string, string][] =>
      typeof target === 'string' ? [] : [[posix.join('tabring', path), target.types]],
    ),
  );
}
