// Finds the links and the headings of a Markdown page, with the anchors that GitHub gives them.

const withoutCodeBlocks = (text: string): string =>
  text.replace(/^```.*?^```$/gms, '').replace(/^ {4}.*$/gm, '');

/** The targets of links and images within the repository, such as `faults.md#during-a-split`. */
export function linksOf(text: string): string[] {
  const prose = withoutCodeBlocks(text).replace(/`[^`\n]*`/g, '');
  return [...prose.matchAll(/\]\((?!https?:|mailto:)([^)\s]+)\)/g)].map(
    ([, target = '']) => target,
  );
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
