import 'tabring/collections/elements/ring-history'; // oxlint-disable-line import/no-unassigned-import
import { links } from './db.js';
import { Field } from './form.jsx';
import { format } from './money.js';

/** The name under which this person's edits are listed. Nobody checks it. */
export function Author() {
  const save = event => links.setName(event.target.value.trim());
  return <Field label="You are" defaultValue={links.state.name} onChange={save} />;
}

// Where this returns undefined, the element lists the changed fields.
function describe({ changes: [{ type, before, after, unchanged }] }) {
  if (!('cents' in before || 'cents' in after)) return undefined;
  const { title = 'An entry', cents } = { ...unchanged, ...before, ...after };
  if (type !== 'update') {
    return `${type === 'insert' ? 'Added' : 'Deleted'} ${title}, ${format(cents)}`;
  }
  const others = Object.keys({ ...before, ...after }).filter(field => field !== 'cents');
  const rest = others.length > 0 ? `, and its ${others.join(', ')}` : '';
  return `Changed ${title} from ${format(before.cents)} to ${format(cents)}${rest}`;
}

export const Changes = ({ db, isNameless }) => (
  <>
    {!isNameless && <Author />}
    <ring-history history={db.changes} describe={describe} />
  </>
);
