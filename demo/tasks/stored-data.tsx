import { useState } from 'react';
import type { Tabring } from 'tabring';

/** The data browser. Its code is loaded when the visitor opens it. */
export function StoredData({ ring }: { readonly ring: Tabring }) {
  const [isShown, setShown] = useState(false);
  const toggle = async (isOpen: boolean): Promise<void> => {
    // React passes an object as a property only to an element that is defined.
    if (isOpen) await import('tabring/collections/elements/ring-data');
    setShown(isOpen);
  };
  return (
    <details className="stored" onToggle={event => void toggle(event.currentTarget.open)}>
      <summary>Stored data</summary>
      {isShown && <ring-data ring={ring} />}
    </details>
  );
}
