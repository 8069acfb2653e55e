import { StrictMode } from 'react';
import { createRoot } from 'react-dom/client';
import 'tabring/elements';
import { Board } from './board.tsx';

const root = document.createElement('main');
document.body.append(root);
createRoot(root).render(
  <StrictMode>
    <Board />
  </StrictMode>,
);
