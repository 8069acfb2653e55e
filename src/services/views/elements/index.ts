export { viewTexts } from '../../../elements/texts/view.ts';
export type { ReactViewElements } from './react.ts';
export { TabView } from './tab-view.ts';
export { ViewChangeEvent } from './view-change-event.ts';
export { viewContext, ViewController } from './view-controller.ts';
