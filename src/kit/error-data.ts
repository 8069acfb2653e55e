/*
 * Errors that are stored or sent to other tabs, with their fields, `cause` and stack.
 */

export {
  errorDataSchema,
  fromErrorData,
  toErrorData,
  type ErrorData,
} from '../api/messages/error-data.ts';
