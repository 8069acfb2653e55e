export { setWrites, trackWrite, writesOf } from '../api/lifecycle/open-writes.ts';
export { downloadTests, guardUnload } from '../api/lifecycle/unload-guard.ts';
