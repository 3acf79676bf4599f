// The parts of Preact that the page uses. The only file that imports the package.

import { render } from 'preact';
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';

export { render, useEffect, useLayoutEffect, useMemo, useRef, useState };
