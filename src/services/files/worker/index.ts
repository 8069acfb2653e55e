// Serves files from a service worker.
export { controlOpenPages, registerFileWorker } from './control.ts';
export { respondWithFile } from './respond-with-file.ts';
export type { WorkerClient, WorkerFetchEvent } from './scope.ts';
// For layers that answer other requests from a tab, as sites and the web cache do.
export { answerOn, answerWorker } from './answer-worker.ts';
export type { Answer, AnswerOptions, Responder } from './answer-worker.ts';
export {
  errorAnswer,
  fileAnswer,
  textAnswer,
  type FileSource,
  type ServedFile,
} from './file-answer.ts';
export { isOffer, KEEP_ALIVE, type RelayedRequest } from './messages.ts';
export { relay, type RelayOptions } from './relay.ts';
export { openPages, workerScope } from './scope.ts';
