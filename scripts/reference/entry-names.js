import { Converter, ReflectionKind } from 'typedoc';

/** A TypeDoc plugin that names each module as applications import it, such as `tabring/react`. */
export function load({ converter }) {
  converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    for (const entry of project.getChildrenByKind(ReflectionKind.Module)) {
      entry.name = entry.name === 'index' ? 'tabring' : `tabring/${entry.name}`;
    }
  });
}
