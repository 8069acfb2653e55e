/**
 * The modules that keep a peer's replicas, run its transactions and answer questions: a third of the core,
 * which no peer needs before it has a place. A page loads them while it joins.
 */
export { AnswerSum } from '../messaging/answer-sum.ts';
export { OwnAnswers } from '../messaging/own-answers.ts';
export { LAST_WORDS_KEY } from '../replication/views/last-words-message.ts';
export * as partitions from '../replication/content/partition-page.ts';
export { ObservedCommits } from '../replication/observation/observed-commits.ts';
export { ReplicaKeeper } from '../replication/replica-keeper.ts';
export { FORGOTTEN_KEY } from '../replication/views/slot-records.ts';
export { SETTLED_PREFIX } from '../transaction/ledger.ts';
export { CASES_LOST_KEY } from '../transaction/transaction-records.ts';
export { Transactions } from '../transaction/transactions.ts';
export { continuationOf } from './continuation.ts';
export { readInSteps, readRecords, type StoredRecords } from './records.ts';
