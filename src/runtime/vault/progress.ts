/** A shorter transfer is not worth a message, and a longer one is reported this often. */
const REPORT_MS = 500;

/** Passes on the progress of a transfer that begins now, if it takes long. */
export function whenSlow(
  clock: { now(): number },
  report: (share: number) => void,
): (share: number) => void {
  let dueMs = clock.now() + REPORT_MS;
  return share => {
    if (clock.now() < dueMs) return;
    dueMs = clock.now() + REPORT_MS;
    report(share);
  };
}
