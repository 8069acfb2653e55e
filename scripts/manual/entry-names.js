import { Converter, ReflectionKind } from 'typedoc';

/** A TypeDoc plugin that names each module as applications import it, such as `tabring/react`. */
export function load({ converter }) {
  converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    for (const entry of project.getChildrenByKind(ReflectionKind.Module)) {
      const name = entry.name
        .replace('access/elements', 'client/elements')
        .replace(/^(services\/access|services|apps|kit)\//, '');
      entry.name = name === 'index' ? 'tabring' : `tabring/${name}`;
    }
  });
}
