// Finds the links and the headings of a Markdown page, with the anchors that GitHub gives them.

import { dirname, join } from 'node:path';

const withoutCodeBlocks = (text: string): string =>
  text.replace(/^```.*?^```$/gms, '').replace(/^ {4}.*$/gm, '');

/** The targets of links and images within the repository, such as `faults.md#during-a-split`. */
function linksOf(text: string): string[] {
  const prose = withoutCodeBlocks(text).replace(/`[^`\n]*`/g, '');
  return [...prose.matchAll(/\]\((?!https?:|mailto:)([^)\s]+)\)/g)].map(
    ([, target = '']) => target,
  );
}

export interface Target {
  /** As it is written in the page. */
  readonly link: string;
  /** From the root of the repository. */
  readonly path: string;
  readonly anchor: string | undefined;
}

export function targetsOf(page: string, text: string): Target[] {
  return linksOf(text).map((link) => {
    const [path = '', anchor] = link.split('#');
    return { link, path: path === '' ? page : join(dirname(page), path), anchor };
  });
}

function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-');
}

export function anchorsOf(text: string): string[] {
  const headings = withoutCodeBlocks(text).matchAll(/^#+ (.*)$/gm);
  return [...headings].map(([, heading = '']) => anchorOf(heading));
}
