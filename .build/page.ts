// Build step: bundles the page of the viewer into one HTML file without references to other files.

import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { packageRoot } from '../src/foundation/package.ts';
import { licensesOf } from './licenses.ts';

const root = packageRoot();

async function buildPage(): Promise<readonly string[]> {
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    metafile: true,
    entryPoints: [join(root, 'src/ui/viewer/page/main.tsx')],
    tsconfig: join(root, 'src/ui/viewer/page/tsconfig.json'),
    outdir: join(root, 'dist'),
    bundle: true,
    write: false,
    minify: true,
    format: 'iife',
    target: 'es2022',
    legalComments: 'none',
    logLevel: 'warning',
  });
  const textOf = (suffix: string): string =>
    outputFiles.find(({ path }) => path.endsWith(suffix))?.text.trim() ?? '';
  const inputs = Object.keys(metafile.inputs);
  const own = `dsys\n\n${readFileSync(join(root, 'LICENSE'), 'utf8').trim()}`;
  const licenses = licensesOf('This page', inputs, [own]);
  writeFileSync(join(root, 'dist', 'viewer.html'), pageOf(textOf('.js'), textOf('.css'), licenses));
  return inputs;
}

/** The browser runs no script but this one, and the page can only reach its own server. */
function pageOf(script: string, style: string, licenses: string): string {
  const hash = createHash('sha256').update(script).digest('base64');
  const policy = [
    "default-src 'none'",
    `script-src 'sha256-${hash}'`,
    "style-src 'unsafe-inline'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
  ].join('; ');
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="${policy}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>dsys</title>
<style>${style}</style>
</head>
<body>
<div id="app"></div>
<script type="application/json" id="facts">{"facts":null}</script>
<script>${script}</script>
<!--
${licenses.replaceAll('--', '- -')}-->
</body>
</html>
`;
}

/** All files that were bundled, relative to the root. */
export const pageInputs = await buildPage();
