import { mergeConfig, type build, type InlineConfig, type Rolldown } from 'vite';
import shared from '../../vite.config.ts';

/** What all builds have in common. */
export function inBuild(outDir: string, config: InlineConfig): InlineConfig {
  const common: InlineConfig = {
    configFile: false,
    logLevel: 'warn',
    publicDir: false,
    build: { outDir, emptyOutDir: false, target: 'es2022', modulePreload: false },
  };
  return mergeConfig(mergeConfig(shared, common), config);
}

/** The files of code that a build has made. */
export function chunksOf(outputs: Awaited<ReturnType<typeof build>>): Rolldown.OutputChunk[] {
  const files = [outputs].flat().flatMap(result => ('output' in result ? result.output : []));
  return files.filter(file => file.type === 'chunk');
}
