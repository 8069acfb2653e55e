export type Row = readonly [what: string, result: string, target: string];
