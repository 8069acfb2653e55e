import { mergeConfig, type InlineConfig } from 'vite';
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
