import { useNavigate } from 'react-router';
import { links } from './db.js';
import { Form } from './form.jsx';

export function Leave({ id }) {
  const navigate = useNavigate();
  const question = 'Erase it on all your devices, with the unsent changes of this one?';
  async function leave() {
    await links.leave(id, { force: true });
    await navigate('/', { replace: true }); // The Back button must not lead to the link.
  }
  return <Form button="Leave this group" question={question} run={leave} />;
}
