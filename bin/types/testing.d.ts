// The types of `import … from 'dsys/testing'`.

/// <reference path="./globals.d.ts" />

export * from '../../dist/lib/harness/testing/testing.js';
