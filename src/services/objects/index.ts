export { ObjectsError, type ErrorData, type ObjectsErrorCode, type Settlement } from './errors.ts';
export {
  ObjectController,
  type FollowedObject,
  type FollowOptions,
  type ObjectChoice,
} from './object-controller.ts';
export { refOf, refTo } from './refs.ts';
export { RingObject, type Activation, type PostOptions } from './ring-object.ts';
export { objects } from './space.ts';
export type * from './space-types.ts';
export type * from './types.ts';
