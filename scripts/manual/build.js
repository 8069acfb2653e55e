// Builds the documentation site into dist/manual, or into the folder that the first argument names.
import { execFileSync, execSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, posix, resolve, sep } from 'node:path';
import { fileURLToPath } from 'node:url';

const HERE = dirname(fileURLToPath(import.meta.url));
const ROOT = join(HERE, '../..');
/** The Markdown that VitePress reads. */
const PAGES = join(HERE, 'pages');

/** The pages of a source folder, and the READMEs of its subfolders. A README gets the name of its folder. */
function pagesBeside(folder) {
  return readdirSync(join(ROOT, folder))
    .map(name => (name.endsWith('.md') ? `${folder}/${name}` : `${folder}/${name}/README.md`))
    .filter(file => existsSync(join(ROOT, file)))
    .map(file => [file, `source/${file.replace('/README', '').replaceAll('/', '-')}`]);
}

/** The file of the repository for each page of the site. */
const SOURCES = new Map([
  ...readdirSync(join(ROOT, 'docs'), { recursive: true })
    .map(name => name.replaceAll(sep, '/'))
    .filter(name => name.endsWith('.md'))
    .map(name => [`docs/${name}`, name]),
  ['docs/README.md', 'index.md'],
  ['README.md', 'overview.md'],
  ['CHANGELOG.md', 'changelog.md'],
  ['BENCHMARKS.md', 'benchmarks.md'],
  ['CONTRIBUTING.md', 'contributing.md'],
  ['signaling/README.md', 'signaling.md'],
  ...pagesBeside('bench'),
  ...pagesBeside('src/core'),
]);

function install() {
  const changedMs = path => statSync(join(HERE, path), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  if (changedMs('node_modules/.package-lock.json') >= changedMs('package-lock.json')) return;
  execSync('npm ci --include=dev --ignore-scripts', { cwd: HERE, stdio: 'inherit' });
}

function runTool(script, ...args) {
  const path = join(HERE, 'node_modules', script);
  execFileSync(process.execPath, [path, ...args], { cwd: HERE, stdio: 'inherit' });
}

/** A link of the repository as a link of the site. A link to a source file becomes its text. */
function relink(source, image, text, target) {
  const [path, anchor] = target.split('#');
  const file = posix.join(posix.dirname(source), path);
  const toPages = '../'.repeat(SOURCES.get(source).split('/').length - 1);
  if (image) return `![${text}](${toPages}../../../${file})`;
  if (file === 'docs/README.md' && anchor === 'api-reference') {
    return `[${text}](/api/index.md)`;
  }
  const page = SOURCES.get(file);
  return page ? `[${text}](/${page}${anchor ? `#${anchor}` : ''})` : text;
}

/** A sequence diagram as a table of its steps. Mermaid would be larger than the rest of the site's code. */
function sequenceTable(diagram) {
  const names = new Map();
  const rows = ['| Step | Who | What |', '| - | - | - |'];
  for (const line of diagram.trim().split(/\n\s*/)) {
    const [, id, name] = /^participant (\w+) as (.+)/.exec(line) ?? [];
    const [, from, to, message] = /^(\w+)-+(?:>>|x)(\w+): (.+)/.exec(line) ?? [];
    const [, at, note] = /^Note over (\w+): (.+)/.exec(line) ?? [];
    const step = rows.length - 1;
    if (id) names.set(id, name);
    else if (from) rows.push(`| ${step} | ${names.get(from)} → ${names.get(to)} | ${message} |`);
    else if (at) rows.push(`| ${step} | ${names.get(at)} | _${note}_ |`);
    else throw new Error(`the site cannot show this line of a sequence diagram: ${line}`);
  }
  return rows.join('\n');
}

function copyPages() {
  for (const [source, page] of SOURCES) {
    const text = readFileSync(join(ROOT, source), 'utf8')
      .replaceAll(/^ *<!--.*-->\n/gm, '')
      .replaceAll(/^```mermaid\nsequenceDiagram\n([^]*?)^```/gm, (_, lines) => sequenceTable(lines))
      .replaceAll(/(!?)\[([^\]\n]+)\]\((?!https?:|#)([^)\s]+)\)/g, (_, image, label, target) =>
        relink(source, image, label, target),
      );
    mkdirSync(dirname(join(PAGES, page)), { recursive: true });
    writeFileSync(join(PAGES, page), text);
  }
}

/** Only exports and their members stay headings; "Returns" and the like become labels. */
function tidyReference(folder) {
  const pages = new Map(
    readdirSync(folder).map(name => [name, readFileSync(join(folder, name), 'utf8')]),
  );
  for (const [name, text] of pages) {
    let sectionCount = 0;
    const tidy = text
      .replaceAll(/<a id="[^"]*"><\/a> ?/g, '')
      .replaceAll(/^(#{1,6}) (.+)$/gm, (line, marks, title) => {
        if (title.includes(' {#')) return `${marks.slice(0, 4)} ${title}`;
        // An id made from the title could be that of an export.
        return marks.length > 3
          ? `${title} {.label}`
          : `${line} {#kind-of-export-${sectionCount++}}`;
      })
      // Constructors and parameters have no heading to link to.
      .replaceAll(/\[([^\]\n]+)\]\(([\w.-]*)#([^)]+)\)/g, (link, label, page, id) =>
        pages.get(page || name)?.includes(`{#${id}}`) ? link : label,
      );
    writeFileSync(join(folder, name), tidy);
  }
}

const out = resolve(process.argv[2] ?? join(ROOT, 'dist/manual'));
install();
rmSync(PAGES, { recursive: true, force: true });
mkdirSync(PAGES);
try {
  runTool('typedoc/bin/typedoc', '--out', join(PAGES, 'api'), '--logLevel', 'Error');
  tidyReference(join(PAGES, 'api'));
  copyPages();
  runTool('vitepress/bin/vitepress.js', 'build', '.', '--outDir', out);
} finally {
  rmSync(PAGES, { recursive: true, force: true });
}
