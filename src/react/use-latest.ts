import { useEffect, useRef } from 'react';

/** The value of the latest rendering. A subscription reads its callbacks here, so that new ones do not restart it. */
export function useLatest<T>(value: T): { readonly current: T } {
  const latest = useRef(value);
  useEffect(() => {
    latest.current = value;
  });
  return latest;
}
