import { Comment, CommentTag, Converter, DeclarationReflection, ReflectionKind } from 'typedoc';
import { AUDIENCES, FOR_LAYERS } from './audiences.js';

const asText = text => [{ kind: 'text', text }];

/** Begins the module's page with the note, and lists the module under the title in the index. */
function mark(module, { title, note }) {
  module.comment ??= new Comment();
  module.comment.summary.unshift(...asText(`${note}\n\n`));
  module.comment.blockTags.push(new CommentTag('@group', asText(title)));
}

function childOf(parent, name) {
  const child = parent.children.find(each => each.name === name);
  if (!child) throw new Error(`audiences.js names ${name}, which ${parent.name} does not have`);
  return child;
}

function addChild(parent, name, kind) {
  const child = new DeclarationReflection(name, kind, parent);
  parent.project.registerReflection(child, undefined, undefined);
  parent.addChild(child);
  return child;
}

function move(name, { from, to }) {
  const child = childOf(from, name);
  from.removeChild(child);
  child.parent = to;
  to.addChild(child);
}

function markEntries(project) {
  for (const module of project.getChildrenByKind(ReflectionKind.Module)) {
    const audience = AUDIENCES.find(({ entries }) => entries.includes(module.name));
    if (!audience) throw new Error(`add the entry ${module.name} to scripts/manual/audiences.js`);
    mark(module, audience);
  }
}

function separateLayers(project) {
  const main = childOf(project, 'tabring');
  const page = addChild(project, FOR_LAYERS.page, ReflectionKind.Module);
  mark(page, { title: 'For layers', note: FOR_LAYERS.note });

  for (const name of FOR_LAYERS.exports) move(name, { from: main, to: page });

  for (const [typeName, members] of Object.entries(FOR_LAYERS.members)) {
    const from = childOf(main, typeName);
    const to = addChild(page, typeName, from.kind);
    for (const name of members) move(name, { from, to });
  }
}

/** A TypeDoc plugin that marks each entry with its audience, and moves what only layers use to a page of its own. */
export function load({ converter }) {
  // After `entry-names.js` has named the modules.
  const priority = -1;
  const sort = ({ project }) => {
    markEntries(project);
    separateLayers(project);
  };
  converter.on(Converter.EVENT_RESOLVE_BEGIN, sort, priority);
}
