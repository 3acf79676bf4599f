// Draws horizontal bars as an SVG image that is readable on light and dark pages. Its texts are not escaped,
// so they must not come from users.

interface Bar {
  readonly label: string;
  readonly value: number;
  /** Stands behind the bar. */
  readonly text: string;
  /** Drawn in the second color. */
  readonly isMarked?: boolean;
}

interface Panel {
  readonly title: string;
  readonly bars: readonly Bar[];
  /** The value of a bar with the full width. Default: the largest one in this panel. */
  readonly full?: number;
}

const width = 720;
const rowHeight = 26;
/** The room for a label and its bar. */
const rowWidth = 530;

export function barChart(
  title: string,
  panels: readonly Panel[],
  { labelWidth = 110 } = {},
): string {
  const body: string[] = [];
  let height = 20;
  for (const panel of panels) {
    body.push(drawPanel(panel, height, labelWidth));
    height += (panel.bars.length + 1) * rowHeight + 18;
  }
  return [
    '<svg xmlns="http://www.w3.org/2000/svg" font-family="system-ui, sans-serif" font-size="13"',
    `  viewBox="0 0 ${width} ${height}">`,
    `<title>${title}</title>`,
    `<rect width="${width}" height="${height}" rx="8" fill="#ffffff"/>`,
    ...body,
    '</svg>',
    '',
  ].join('\n');
}

function drawPanel({ title, bars, full }: Panel, top: number, labelWidth: number): string {
  const most = full ?? Math.max(1e-9, ...bars.map(({ value }) => value));
  const left = 20 + labelWidth;
  const rows = bars.map(({ label, value, text, isMarked }, at) => {
    const y = top + (at + 1) * rowHeight;
    const length = Math.round(((rowWidth - labelWidth) * value) / most);
    return [
      `<text x="20" y="${y + 4}" fill="#374151">${label}</text>`,
      `<rect x="${left}" y="${y - 9}" width="${Math.max(1, length)}" height="16" rx="3"`,
      ` fill="${isMarked ? '#d97706' : '#2563eb'}"/>`,
      `<text x="${left + length + 8}" y="${y + 4}" fill="#374151">${text}</text>`,
    ].join('');
  });
  return [
    `<text x="20" y="${top + 6}" fill="#111827" font-weight="600">${title}</text>`,
    ...rows,
  ].join('\n');
}
