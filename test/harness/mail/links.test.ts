// The links that the recipe `mail` lists for a mail.

import { expect, it } from 'vitest';
import { listLinks } from '../../../src/harness/mail/links.ts';

it('begins with the first anchor, and leaves out what a reader cannot follow', () => {
  const html = `<!DOCTYPE html PUBLIC "-//W3C//DTD XHTML 1.0//EN" "http://dtd.test/strict.dtd">
    <html xmlns="http://namespace.test/xhtml"><style>p { background: url(http://a.test/b.png) }</style>
    <img src="http://a.test/logo.png"><a href="mailto:ann@a.test">Ann</a>
    <A class="button" data-href="http://a.test/no" HREF="http://a.test/join">Join</A>
    or open http://a.test/other.`;
  expect(listLinks('', html)).toEqual(['http://a.test/join', 'http://a.test/other']);
});

it.each([
  '<a href="http://a.test/?a=1&amp;b&#x3D;2">',
  "<a href='http:&#x2F;&#x2F;a.test&#47;?a=1&b=2'>",
  '<a href=http://a.test/?a=1&#38;b=2>',
])('decodes %s', (html) => {
  expect(listLinks('', html)).toEqual(['http://a.test/?a=1&b=2']);
});

it('takes plain text as it is, without the punctuation after a link', () => {
  expect(listLinks('Open (http://a.test/?a&amp;b).', '')).toEqual(['http://a.test/?a&amp;b']);
});

it('keeps a parenthesis that the link itself has opened', () => {
  expect(listLinks('See (http://a.test/A_(b)).', '')).toEqual(['http://a.test/A_(b)']);
});
